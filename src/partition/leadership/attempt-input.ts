import { ServerError } from "#errors";
import type { AttemptInput } from "#invoker";
import { type InvocationId, isEventService } from "#model";
import type { PartitionState } from "#state-machine";

/** What an attempt begins with: target, pin and journal. */
export function attemptInput(state: PartitionState, id: InvocationId): AttemptInput {
  const status = state.invocation(id);
  if (status?.kind !== "invoked") {
    // Ended between the effect and now; the abort that ends this stay is on its way.
    throw new ServerError("INVOCATION_NOT_FOUND", `Invocation "${id}" no longer runs`, {
      details: { invocationId: id },
    });
  }
  const { metadata, pin } = status;
  return {
    target: metadata.target,
    limitKey: metadata.limitKey,
    idempotencyKey: metadata.idempotencyKey,
    pinnedDeploymentId: pin?.deploymentId,
    pinnedProtocolVersion: pin?.protocolVersion,
    entries: state.journal(id).entries.slice(),
    traceParent: metadata.traceParent,
    invokedBy: metadata.invokedBy,
    createdAtMs: metadata.createdAtMs,
    randomSeed: metadata.randomSeed,
    shownId:
      metadata.restartedFrom && isEventService(metadata.target.service)
        ? metadata.restartedFrom
        : undefined,
  };
}
