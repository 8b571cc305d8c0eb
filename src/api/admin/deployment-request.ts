import { z } from "zod";
import { Secret } from "#base/secret";
import {
  checkDeploymentAddress,
  checkFunctionArn,
  type DeploymentConnection,
  maskUriSecrets,
  revealUri,
} from "#runtime/schema/index";
import { AdminError, invalidField } from "./admin-error.ts";
import { type DeploymentAuthField, parseGoogleAuth } from "./deployment-auth.ts";

const HEADER_NAME = /^[!#$%&'*+\-.^_`|~0-9a-zA-Z]+$/;
const ROLE_ARN = /^arn:aws[a-z-]*:iam::\d{12}:role\/[\x21-\x7e]{1,2000}$/;
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\u{10ffff}]*$/u;

/**
 * Parses the headers that are sent with every request to a deployment, and lowercases their names.
 */
export const additionalHeadersSchema = z
  .record(z.string(), z.string())
  .superRefine((headers, context) => {
    for (const [name, value] of Object.entries(headers)) {
      const problem = !HEADER_NAME.test(name)
        ? `${JSON.stringify(name)} is no valid name of a header`
        : !HEADER_VALUE.test(value)
          ? `the value of header '${name}' contains a line break or another control character`
          : undefined;
      if (problem !== undefined) context.addIssue({ code: "custom", message: problem });
    }
  })
  .nullish()
  .transform((headers) => {
    if (headers === null || headers === undefined) return undefined;
    return Object.entries(headers).map(
      ([name, value]) => [name.toLowerCase(), new Secret(value)] as const,
    );
  });

export const requireReplayFlagSchema = z
  .boolean()
  .default(false)
  .describe(
    "Change nothing unless unfinished calls take the same steps with this code. " +
      "The check runs their code outside steps again. " +
      "`skipped_calls` in the response names those that were not checked",
  );

/** The fields of a request that say where a deployment is, and how it is reached. */
export interface DeploymentConnectionFields {
  readonly uri?: string | null | undefined;
  readonly use_http_11?: boolean | null | undefined;
  readonly arn?: string | null | undefined;
  readonly assume_role_arn?: string | null | undefined;
  readonly additional_headers?: DeploymentConnection["additionalHeaders"] | undefined;
  readonly auth?: DeploymentAuthField;
}

/**
 * Converts a request's connection fields to the stored form. `uri` takes precedence over `arn`.
 *
 * @param present the deployment that is being updated, which keeps the fields that the request
 *   omits
 * @throws AdminError if the fields are invalid
 */
export function parseDeploymentConnection(
  fields: DeploymentConnectionFields,
  present?: DeploymentConnection,
): DeploymentConnection {
  const { uri, arn, assume_role_arn: role, use_http_11: useHttp11 } = fields;
  const additionalHeaders = fields.additional_headers ?? present?.additionalHeaders ?? [];
  const address =
    typeof uri === "string"
      ? storedAddress("uri", uri)
      : typeof arn === "string"
        ? storedAddress("arn", arn)
        : revealUri(present ?? { uri: "" });
  const googleAuth = parseGoogleAuth(fields.auth, { uri: address, additionalHeaders }, present);
  if (address.startsWith("arn:")) {
    if (typeof useHttp11 === "boolean" && typeof arn !== "string")
      throw otherType("lambda", "http");
    // As in Restate, the IAM role to assume belongs to one Lambda ARN, so a new ARN does not
    // inherit the role.
    const kept = typeof arn === "string" ? undefined : present?.lambda?.assumeRoleArn;
    const assumeRoleArn = typeof role === "string" ? roleOf(role) : kept;
    return { uri: address, httpVersion: "http1", additionalHeaders, lambda: { assumeRoleArn } };
  }
  if (typeof role === "string" && present !== undefined) throw otherType("http", "lambda");
  const wasHttp1 = present?.httpVersion === "http1" && present.lambda === undefined;
  return {
    ...maskUriSecrets(address),
    httpVersion: (useHttp11 ?? wasHttp1) ? "http1" : "h2",
    additionalHeaders,
    googleAuth,
  };
}

function storedAddress(field: "uri" | "arn", text: string): string {
  const read = field === "uri" ? checkDeploymentAddress(text) : checkFunctionArn(text);
  if (read.ok) return read.address.uri;
  throw invalidField(field, read.problem);
}

/** Parses a role's ARN. Empty text, which a form sends for an empty field, means no role. */
function roleOf(text: string): Secret | undefined {
  const arn = text.trim();
  if (arn === "") return undefined;
  if (ROLE_ARN.test(arn)) return new Secret(arn);
  const example = "arn:aws:iam::123456789012:role/invoker";
  throw invalidField("assume_role_arn", `It is not the ARN of a role, which looks like ${example}`);
}

function otherType(present: string, wanted: string): AdminError {
  return new AdminError(
    "INVALID_ARGUMENT",
    `cannot update the deployment, as the deployment type is ${present} while the update ` +
      `options are for type ${wanted}`,
  );
}
