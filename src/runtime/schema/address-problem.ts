import { DIAL_IN_NAME_RULE, isDialInName } from "#core/model/index";
import { type DeploymentAddress, parseDeploymentAddress } from "./deployment-address.ts";

/**
 * The result of parsing an address that a user gave: the address, or a message that says what is
 * wrong and what to write instead.
 */
export type AddressParseResult =
  | { readonly ok: true; readonly address: DeploymentAddress }
  | { readonly ok: false; readonly problem: string };

const LENGTH_MAX = 4_096;
const PORT_MAX = 65_535;
/** Splits a URI into scheme, authority and the rest. */
const PARTS = /^([a-z][a-z0-9+.-]*):\/\/([^/?#\\]*)(.*)$/isu;
/** Splits an authority into host (IPv6 in brackets) and port. */
const AUTHORITY = /^(\[[^\]]*\]|[^:[\]]*)(?::(.*))?$/u;
const HOST_WITH_PORT = /^(?:[\w.-]+|\[[0-9a-f:.]+\]):\d+(?:\/|$)/i;

/**
 * Parses the address of a deployment from a request. Drops surrounding whitespace and the fragment,
 * which is never sent. Converts non-ASCII characters to their wire form.
 */
export function checkDeploymentAddress(text: string): AddressParseResult {
  const uri = text.trim();
  const problem = findProblem(uri);
  if (problem !== undefined) return { ok: false, problem };
  const [plain = ""] = uri.split("#", 1);
  // `URL` encodes non-ASCII characters in the host and the path as requests carry them.
  const printed = /^[\x21-\x7e]*$/.test(plain) ? plain : new URL(plain).href;
  const address = parseDeploymentAddress(printed.replace(/^([^/]*\/\/[^/?]*):(?=[/?]|$)/, "$1"));
  if (address === undefined) return { ok: false, problem: `'${shorten(uri)}' is no valid address` };
  return { ok: true, address };
}

/**
 * Parses the ARN of a Lambda function from a request. The messages about a qualified ARN are
 * Restate's.
 */
export function checkFunctionArn(text: string): AddressParseResult {
  const arn = text.trim();
  const address = parseDeploymentAddress(arn);
  if (address?.scheme === "lambda") return { ok: true, address };
  const parts = arn.split(":");
  if (parts[0] !== "arn" || parts.length < 7 || parts.length > 8) {
    return { ok: false, problem: "A qualified ARN must have 8 components delimited by `:`" };
  }
  const problem = parts[7]
    ? `'${shorten(arn)}' is not the ARN of a Lambda function, which looks like ` +
      "arn:aws:lambda:eu-west-1:123456789012:function:shop:1"
    : "A qualified ARN needs a version or alias suffix. If you want to use the unpublished " +
      "version, provide $LATEST and make sure your shell doesn't treat it as a variable";
  return { ok: false, problem };
}

function findProblem(uri: string): string | undefined {
  if (uri === "") return "It is empty. Give an absolute address, such as http://localhost:9080";
  if (uri.length > LENGTH_MAX) return `It is longer than ${LENGTH_MAX} characters`;
  if (/^arn:/i.test(uri)) {
    return "This is the ARN of an AWS Lambda function, which is given as 'arn' instead of 'uri'";
  }
  const parts = PARTS.exec(uri);
  if (parts === null) return describeRelative(uri);
  const [, scheme = "", authority = ""] = parts;
  if (!/^(https?|grpcs?|dial-in)$/i.test(scheme)) {
    return `The scheme '${scheme}' is not supported; use http://, https://, grpc:// or grpcs://`;
  }
  // This message does not quote the URI, since that may contain a password.
  if (authority.includes("@")) {
    return (
      "It contains a user name or a password, which are not sent. Leave them out, and give what " +
      "the deployment expects in 'additional_headers', such as authorization"
    );
  }
  if (/^dial-in$/i.test(scheme) && !isDialInName(authority)) {
    return `'${shorten(authority)}' is no name for handlers that dial in: ${DIAL_IN_NAME_RULE}`;
  }
  if (/\s/u.test(uri)) return `'${shorten(uri)}' contains a space. Remove it, or write %20`;
  return findAuthorityProblem(authority) ?? findRemainingProblem(uri);
}

/**
 * Returns Restate's message for a relative URI, plus a suggestion of what the user probably meant.
 */
function describeRelative(uri: string): string {
  const problem =
    `The provided uri ${shorten(uri)} is not absolute, ` + "only absolute URIs can be used.";
  const slashes = /^(https?):?[/\\]*([^/\\].*)$/i.exec(uri);
  if (slashes !== null && !HOST_WITH_PORT.test(uri)) {
    return `${problem} Did you mean ${slashes[1]}://${shorten(slashes[2] ?? "")}?`;
  }
  const isHost =
    HOST_WITH_PORT.test(uri) || /^(?:localhost|[\w-]+(?:\.[\w-]+)+)(?:\/|$)/i.test(uri);
  return isHost ? `${problem} Did you mean http://${shorten(uri)}?` : problem;
}

function findAuthorityProblem(authority: string): string | undefined {
  if (!authority.startsWith("[") && authority.split(":").length > 2) {
    const given = shorten(authority);
    return `An IPv6 address goes into brackets, as in http://[::1]:9080; got '${given}'`;
  }
  const parts = AUTHORITY.exec(authority);
  if (parts === null) return `'${shorten(authority)}' is no valid host and port`;
  const [, host = "", port = ""] = parts;
  if (host === "") return "It has no host. Write it as http://host:port";
  if (port === "") return undefined;
  const number = /^\d+$/.test(port) ? Number(port) : 0;
  if (number >= 1 && number <= PORT_MAX) return undefined;
  return `The port '${shorten(port)}' is not a number from 1 to ${PORT_MAX}`;
}

function findRemainingProblem(uri: string): string | undefined {
  return URL.canParse(uri) ? undefined : `'${shorten(uri)}' has no valid host`;
}

function shorten(text: string): string {
  return text.length <= 200 ? text : `${text.slice(0, 200)}…`;
}
