import type { InvocationId } from "#core/model/index";
import type { CommandOf } from "../command.ts";
import { clearPromises } from "../completion.ts";
import { hasRunBefore } from "../flow-control/admission.ts";
import { findPausedQueuePath } from "../flow-control/paused-queues.ts";
import { reply } from "../messages.ts";
import { cancelWaitingExpiryCall } from "../objects/expiry.ts";
import { instanceKeyOfMutation, replaceState } from "../replace-state.ts";
import type { Turn } from "../turn.ts";

/**
 * Replaces the state of a keyed instance. If a virtual object is locked, the change queues in its
 * inbox behind the earlier calls.
 */
export function applyPatchState(turn: Turn, command: CommandOf<"patch-state">): void {
  const { mutation, requestId, promisesOf } = command;
  const isAwaited = mutation.waiter !== undefined;
  const instance = instanceKeyOfMutation(mutation);
  // If the workflow's run still exists, its promises are removed only when the run is purged.
  if (promisesOf !== undefined && turn.state.invocations.get(promisesOf) === undefined) {
    clearPromises(turn, promisesOf, instance);
  }
  if (mutation.serviceType === "virtual-object" && isBusy(turn, instance)) {
    const sequence = turn.state.nextSequence();
    turn.state.objects.addInboxItem(instance, sequence, { kind: "mutation", mutation });
    cancelWaitingExpiryCall(
      turn,
      mutation.service,
      turn.state.objects.lock(instance) as InvocationId,
    );
  } else {
    replaceState(turn, mutation);
  }
  if (!isAwaited) reply(turn, requestId, { kind: "accepted" });
}

/**
 * Returns whether an operator's change of an object's state must wait for the key's lock. It need
 * not if the lock holder is in a paused queue and has never run, since that holder has not seen the
 * state.
 */
function isBusy(turn: Turn, instance: string): boolean {
  const owner = turn.state.objects.lock(instance);
  if (owner === undefined) return false;
  const status = turn.state.invocations.get(owner);
  if (status?.kind !== "inboxed" || hasRunBefore(status)) return true;
  return findPausedQueuePath(turn.state, owner, status.metadata) === undefined;
}
