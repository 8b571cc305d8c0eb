import { z } from "zod";
import { formatDeploymentAddress, readDeploymentAddress } from "#schema";
import { AdminError, invalidField } from "./admin-error.ts";

const HEADER_NAME = /^[!#$%&'*+\-.^_`|~0-9a-zA-Z]+$/;
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\u{10ffff}]*$/u;

/** Headers that go with every request to a deployment; names come out in lower case. */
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
    return Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value] as const);
  });

export const requireReplaySchema = z
  .boolean()
  .default(false)
  .describe("Change nothing unless recorded calls take the same steps with this code");

/**
 * Reads the address of a deployment, and prints it in the form that is stored.
 *
 * @throws AdminError that says what is wrong with it
 */
export function deploymentUriOf(text: string): string {
  const read = readDeploymentAddress(text);
  if (read.ok) return formatDeploymentAddress(read.address);
  throw invalidField("uri", read.problem);
}

/**
 * Refuses a Lambda address: malformed ones as the original does, others as not supported.
 *
 * @throws AdminError always
 */
export function refuseLambda(arn: string): never {
  const parts = arn.split(":");
  if (parts[0] !== "arn" || parts.length < 7) {
    throw invalidField("arn", "A qualified ARN must have 8 components delimited by `:`");
  }
  if (parts.length === 7) {
    throw invalidField(
      "arn",
      "A qualified ARN needs a version or alias suffix. If you want to use the unpublished " +
        "version, provide $LATEST and make sure your shell doesn't treat it as a variable",
    );
  }
  throw new AdminError(
    "NOT_SUPPORTED",
    "AWS Lambda deployments are not supported by this server yet. Expose the service over HTTP " +
      "and register its URI instead",
  );
}
