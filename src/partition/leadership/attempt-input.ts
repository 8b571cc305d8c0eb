import { hasCode, ServerError } from "#errors";
import type { AttemptInput } from "#invoker";
import { type ContentOwner, contentScopeOf, type InvocationId, isEventService } from "#model";
import type { Sealing } from "#sealing";
import { keepsLineages, lineageOf, type PartitionState, sendsResultOf } from "#state-machine";

export const NO_SCOPE: ContentOwner = { scope: undefined };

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

/** The same where contents are encrypted; the error if their key was destroyed. */
export function openedInput(
  stored: PartitionState,
  id: InvocationId,
  sealing: Sealing,
): AttemptInput | ServerError {
  const input = attemptInput(sealing.open(stored), id);
  const problem = sealing.problemOf(input.target.scope) ?? problemOfEvent(stored, id, sealing);
  const metadata = stored.invocation(id)?.metadata;
  if (problem !== undefined || metadata === undefined) return problem ?? input;
  const scope = contentScopeOf(metadata);
  if (!keepsLineages(stored))
    return scope === input.target.scope ? input : { ...input, owner: { scope } };
  const sendsResult = sendsResultOf(stored.rules(), input.target);
  return { ...input, owner: { scope, lineage: lineageOf(id, metadata), sendsResult } };
}

/** Why an event cannot be delivered any more; undefined if it can, or if it is no event. */
export function problemOfEvent(
  stored: PartitionState,
  id: InvocationId,
  { opener }: Sealing,
): ServerError | undefined {
  const status = stored.invocation(id);
  if (status === undefined || !isEventService(status.metadata.target.service)) return undefined;
  if (status.kind === "completed" && status.journalLength === 0) return undefined;
  const [input] = stored.journal(id).entries;
  try {
    if (input !== undefined) opener.requireInput(input);
    return undefined;
  } catch (error) {
    if (hasCode(error, "KEY_DESTROYED")) return error;
    throw error;
  }
}
