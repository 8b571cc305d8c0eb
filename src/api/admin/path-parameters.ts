import {
  type DeploymentId,
  type InvocationId,
  parseDeploymentId,
  parseInvocationId,
} from "#core/model/index";
import type { DeploymentChoice } from "#runtime/partition/index";
import { AdminError, invalidField, plainTextError } from "./admin-error.ts";

/** Parses the invocation id in a path. An invalid id causes status 400 with a JSON body. */
export function invocationIdOf(text: string | undefined, field = "invocation_id"): InvocationId {
  const parsed = parseInvocationId(text ?? "");
  if (!parsed.ok) throw invalidField(field, parsed.error);
  return parsed.value;
}

/** Parses the deployment id in a path. An invalid id causes status 400 with a plain-text body. */
export function deploymentIdOf(text: string | undefined): DeploymentId {
  const parsed = parseDeploymentId(text ?? "");
  if (parsed.ok) return parsed.value;
  throw plainTextError(
    "INVALID_ARGUMENT",
    `Invalid URL: Cannot parse \`deployment\` with value \`${text}\`: ${parsed.error}`,
  );
}

/**
 * Parses `keep`, `latest` or a deployment id.
 *
 * @param fallback the choice to use if the value is absent
 * @param source    `query parameter` or `request field`, for the error message
 */
export function deploymentChoiceOf(
  text: string | undefined,
  fallback: "keep" | "latest",
  source: "query parameter" | "request field",
): DeploymentChoice {
  if (text === undefined) return { kind: fallback };
  if (text === "keep" || text === "Keep") return { kind: "keep" };
  if (text === "latest" || text === "Latest") return { kind: "latest" };
  const parsed = parseDeploymentId(text);
  if (parsed.ok) return { kind: "id", id: parsed.value };
  throw new AdminError(
    "INVALID_ARGUMENT",
    `The ${source} 'deployment' is invalid. Reason: ${parsed.error}`,
  );
}
