import { NOTIFICATION_TYPES, serviceInstanceKeyOf } from "#core/model/index";
import { appendFeedChange } from "../note-change.ts";
import { afterStateChange, beforeStateChange } from "../objects/state-changes.ts";
import type { Turn } from "../turn.ts";
import type { CommandIssuer, JournalCommandOf } from "./issuer.ts";

/**
 * Completes the read immediately from the current state, including this invocation's own writes.
 */
export function applyGetLazyState(
  turn: Turn,
  { status, draft }: CommandIssuer,
  { key, completionId }: JournalCommandOf<"get-lazy-state">,
): void {
  const value = turn.state.objects.stateValue(serviceInstanceKeyOf(status.metadata.target), key);
  draft.appendCompletion(
    NOTIFICATION_TYPES.getLazyState,
    completionId,
    value === undefined ? { kind: "void" } : { kind: "success", value },
  );
}

/** Completes the read immediately with all state keys, in byte order. */
export function applyGetLazyStateKeys(
  turn: Turn,
  { status, draft }: CommandIssuer,
  { completionId }: JournalCommandOf<"get-lazy-state-keys">,
): void {
  const keys = [
    ...turn.state.objects.stateValues(serviceInstanceKeyOf(status.metadata.target)).keys(),
  ];
  draft.appendCompletion(NOTIFICATION_TYPES.getLazyStateKeys, completionId, {
    kind: "state-keys",
    keys: keys.sort(compareCodePoints),
  });
}

/** Sets one state value of the object. Shared handlers see it immediately. */
export function applySetState(
  turn: Turn,
  issuer: CommandIssuer,
  { key, value }: JournalCommandOf<"set-state">,
): void {
  change(turn, issuer, key, value);
}

/** Removes one state value of the object. */
export function applyClearState(
  turn: Turn,
  issuer: CommandIssuer,
  { key }: JournalCommandOf<"clear-state">,
): void {
  change(turn, issuer, key);
}

/** Removes the whole state of the object. */
export function applyClearAllState(turn: Turn, issuer: CommandIssuer): void {
  change(turn, issuer);
}

/** Sets one state value. Without `value` it clears that name, and without `name` it clears all. */
function change(
  turn: Turn,
  { id, status }: CommandIssuer,
  name?: string,
  value?: Uint8Array,
): void {
  const { target } = status.metadata;
  const instance = serviceInstanceKeyOf(target);
  const tended = beforeStateChange(turn, target.service, instance);
  if (name === undefined) turn.state.objects.clearState(instance);
  else turn.state.objects.setStateValue(instance, name, value);
  if (tended !== undefined) afterStateChange(turn, tended, name);

  if (turn.state.changes.head === undefined) return;
  const origin = { instance, cause: "handler", invocationId: id } as const;
  if (name === undefined) appendFeedChange(turn, target.service, { kind: "clear-all", ...origin });
  else if (value === undefined)
    appendFeedChange(turn, target.service, { kind: "clear", ...origin, name });
  else appendFeedChange(turn, target.service, { kind: "set", ...origin, name, value });
}

/**
 * Compares strings in the order of their UTF-8 bytes, which is that of code points, not UTF-16
 * units.
 */
export function compareCodePoints(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const left = a.charCodeAt(i);
    const right = b.charCodeAt(i);
    if (left === right) continue;
    const leftIsSurrogate = left >= 0xd800 && left <= 0xdfff;
    const rightIsSurrogate = right >= 0xd800 && right <= 0xdfff;
    if (leftIsSurrogate !== rightIsSurrogate) return leftIsSurrogate ? 1 : -1;
    return left - right;
  }
  return a.length - b.length;
}
