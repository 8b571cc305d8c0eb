import { ServerError } from "#errors";
import type { AttemptInput } from "#invoker";
import { findStaleState } from "#journal";
import {
  type InvocationId,
  type InvocationTarget,
  instanceOf,
  isEventService,
  shortenText,
} from "#model";
import type { PartitionState } from "#state-machine";

const MESSAGE_LENGTH_MAX = 1_000;

/**
 * What an attempt begins with: target, pin and journal.
 *
 * @param refuse is told why the invocation must not run, and throws
 */
export function attemptInput(
  state: PartitionState,
  id: InvocationId,
  refuse: (id: InvocationId, problem: ServerError) => never,
): AttemptInput {
  const status = state.invocation(id);
  if (status?.kind !== "invoked") {
    // Ended between the effect and now; the abort that ends this stay is on its way.
    throw new ServerError("INVOCATION_NOT_FOUND", `Invocation "${id}" no longer runs`, {
      details: { invocationId: id },
    });
  }
  const { metadata, pin, journal } = status;
  if (metadata.checkedCommands === journal.commandCount) {
    const problem = findRerunProblem(state, id, metadata.target);
    if (problem !== undefined) refuse(id, problem);
  }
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

/**
 * Why a rerun must not start: calls that were queued before it, or an operator, have changed the
 * state that its kept steps have seen. It holds the key by now, so the answer stays true.
 */
function findRerunProblem(
  state: PartitionState,
  id: InvocationId,
  target: InvocationTarget,
): ServerError | undefined {
  const { entries } = state.journal(id);
  const readState = () => state.stateValues(instanceOf(target));
  const stale = findStaleState({ id, entries }, entries.length, readState);
  if (stale.length === 0) return undefined;
  // Only names: this text is stored without encryption.
  const names = stale.map(({ name }) => JSON.stringify(name)).join(", ");
  const message = `The rerun has not run, since the state changed while it waited: ${names}`;
  return new ServerError("RERUN_STATE_CHANGED", shortenText(message, MESSAGE_LENGTH_MAX));
}
