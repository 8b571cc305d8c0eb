import { findAnsweringInvocation, findRestart } from "#core/api-types/answered-calls";
import type { ErrorCode } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import type { AdminServices } from "../admin-services.ts";
import { toAdminError } from "../error-mapping.ts";
import {
  type InvocationOperationOutcome,
  type InvocationOperationRequest,
  invocationOperationOutcome,
} from "../invocation-operation.ts";
import { deploymentChoiceOf } from "../path-parameters.ts";
import { viewReaderOf } from "../views/inspectors.ts";

/**
 * Builds the partition request for one invocation.
 *
 * @throws AdminError if the deployment is malformed
 */
export type MakeOperationRequest = (
  invocationId: InvocationId,
  deployment: string | undefined,
) => InvocationOperationRequest;

/**
 * The function that builds the partition request of each bulk operation, by the operation's verb in
 * the API.
 */
export const REQUEST_BUILDERS_BY_VERB = {
  cancel: (invocationId) => ({ kind: "cancel-invocation", invocationId }),
  kill: (invocationId) => ({ kind: "kill-invocation", invocationId }),
  purge: (invocationId) => ({ kind: "purge-invocation", invocationId }),
  "purge-journal": (invocationId) => ({ kind: "purge-journal", invocationId }),
  pause: (invocationId) => ({ kind: "pause-invocation", invocationId }),
  resume: (invocationId, deployment) => ({
    kind: "resume-invocation",
    invocationId,
    deployment: deploymentChoiceOf(deployment, "keep", "request field"),
  }),
  "restart-as-new": (invocationId, deployment) => ({
    kind: "restart-invocation",
    invocationId,
    from: 0,
    deployment: deploymentChoiceOf(deployment, "latest", "request field"),
  }),
} as const satisfies Readonly<Record<string, MakeOperationRequest>>;

/**
 * Runs an operation, such as cancel or restart, on one invocation. It never throws, so that one
 * failure does not hide the outcomes of the rest of a batch.
 *
 * @param batch all invocation ids of the batch. A restart is refused for a debounced, batched or
 *   singleton call if the invocation that ran on its behalf is in the batch too.
 */
export async function runInvocationOperation(
  request: InvocationOperationRequest,
  { partitions, logger, inspection }: Pick<AdminServices, "partitions" | "logger" | "inspection">,
  batch?: ReadonlySet<string>,
): Promise<InvocationOperationOutcome> {
  try {
    const isRestart = batch !== undefined && request.kind === "restart-invocation";
    const runId =
      isRestart &&
      (await findAnsweringInvocation(viewReaderOf(inspection), request.invocationId, batch));
    if (runId)
      return failedOperationOutcome("INVOCATION_CONFLICT", `The restart of '${runId}' runs for it`);
    return await sendInvocationOperation(request, { partitions, inspection });
  } catch (error) {
    const known = toAdminError(error);
    if (known !== undefined) return failedOperationOutcome(known.code, known.message);
    logger.error("Operation of a batch failed", { ...request, error });
    return failedOperationOutcome("INTERNAL", "Internal server error");
  }
}

/** Sends an operation to the invocation's partition. Throws if no partition answers. */
export async function sendInvocationOperation(
  request: InvocationOperationRequest,
  { partitions, inspection }: Pick<AdminServices, "partitions" | "inspection">,
): Promise<InvocationOperationOutcome> {
  const { invocationId } = request;
  const isOnce = request.kind === "restart-invocation" && request.once === true;
  const reply =
    isOnce && (await findRestart(viewReaderOf(inspection), invocationId)) !== undefined
      ? ({ kind: "refused", reason: { kind: "already-restarted" } } as const)
      : await partitions.request(invocationId, request);
  return invocationOperationOutcome(request, reply);
}

/** Creates a failed outcome for an error that did not come from a partition's reply. */
export function failedOperationOutcome(
  code: ErrorCode,
  message: string,
): InvocationOperationOutcome {
  return { kind: "failed", code, reason: { single: message, batch: message } };
}
