import { serviceInstanceKeyOf, stateVersion } from "#core/model/index";
import type { StateMutation } from "./command.ts";
import { reply } from "./messages.ts";
import { appendFeedChange } from "./note-change.ts";
import { afterStateChange, beforeStateChange } from "./objects/state-changes.ts";
import type { Turn } from "./turn.ts";

/**
 * Returns the identity of the object or workflow whose state a mutation replaces, as
 * `serviceInstanceKeyOf` computes it.
 */
export function instanceKeyOfMutation(mutation: StateMutation): string {
  return serviceInstanceKeyOf(mutation);
}

/**
 * Replaces the whole state of an instance if its present state is the expected one. Answers the
 * waiting caller.
 */
export function replaceState(turn: Turn, mutation: StateMutation): void {
  const isReplaced = replaceExpected(turn, mutation);
  reply(turn, mutation.waiter, { kind: isReplaced ? "done" : "state-changed" });
}

function replaceExpected(turn: Turn, mutation: StateMutation): boolean {
  const instance = instanceKeyOfMutation(mutation);
  const { expectedVersion } = mutation;
  if (expectedVersion !== undefined) {
    // As in Restate, a mismatch skips the change without an error.
    if (stateVersion(turn.state.objects.stateValues(instance)) !== expectedVersion) return false;
  }
  const tended = beforeStateChange(turn, mutation.service, instance);
  turn.state.objects.clearState(instance);
  const origin = { instance, cause: "operator", invocationId: undefined } as const;
  appendFeedChange(turn, mutation.service, { kind: "clear-all", ...origin });
  for (const [name, value] of mutation.state) {
    turn.state.objects.setStateValue(instance, name, value);
    appendFeedChange(turn, mutation.service, { kind: "set", ...origin, name, value });
  }
  if (tended !== undefined) afterStateChange(turn, tended);
  return true;
}
