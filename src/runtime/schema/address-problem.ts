import { DIAL_IN_NAME_RULE, isDialInName } from "#core/model/index";
import { type DeploymentAddress, parseDeploymentAddress } from "./deployment-address.ts";

/** An address as people give it, read; or what is wrong with it and what to write instead. */
export type ReadAddress =
  | { readonly ok: true; readonly address: DeploymentAddress }
  | { readonly ok: false; readonly problem: string };

const LENGTH_MAX = 4_096;
const PORT_MAX = 65_535;
/** Scheme, authority, and what follows it. */
const PARTS = /^([a-z][a-z0-9+.-]*):\/\/([^/?#\\]*)(.*)$/isu;
/** Host (IPv6 in brackets) and port of an authority. */
const AUTHORITY = /^(\[[^\]]*\]|[^:[\]]*)(?::(.*))?$/u;
const HOST_WITH_PORT = /^(?:[\w.-]+|\[[0-9a-f:.]+\]):\d+(?:\/|$)/i;

/**
 * Reads the address of a deployment from a request. Space around it is left out, and a fragment,
 * which is never sent; names outside of ASCII are written as on the wire.
 */
export function readDeploymentAddress(text: string): ReadAddress {
  const uri = text.trim();
  const problem = findProblem(uri);
  if (problem !== undefined) return { ok: false, problem };
  const [plain = ""] = uri.split("#", 1);
  // Brings letters of other scripts, in host and path, into the form that requests carry.
  const printed = /^[\x21-\x7e]*$/.test(plain) ? plain : new URL(plain).href;
  const address = parseDeploymentAddress(printed.replace(/^([^/]*\/\/[^/?]*):(?=[/?]|$)/, "$1"));
  if (address === undefined) return { ok: false, problem: `'${shorten(uri)}' is no valid address` };
  return { ok: true, address };
}

/** Reads the ARN of a Lambda function from a request; the first two texts are the original's. */
export function readFunctionArn(text: string): ReadAddress {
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
  // Not quoted in the answer, since a password would be in it.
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

/** The words of the original, and what was probably meant. */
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
