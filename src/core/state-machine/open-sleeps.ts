/**
 * Removes the timers of sleeps when their invocation ends.
 *
 * Timers are stored by time, so an invocation lists its open sleeps in its own row. A full list
 * moves to a page. The record that ends the invocation removes the timers of the list, and later
 * records remove one page each. No journal is read.
 *
 * A partition lists sleeps from its first record `sweep-timers` on. Those records also visit each
 * timer from before: they remove it if its invocation has ended, and list it otherwise.
 */
import type { InvocationId, JournalPosition, OpenSleep } from "#core/model/index";
import type { SleepTimer } from "./command.ts";
import { sendThroughOutbox } from "./messages.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { SleepPageId } from "./partition-state.ts";
import type { Turn } from "./turn.ts";

/** The most sleeps that the row of an invocation lists, and that a page holds. */
export const SLEEPS_MAX = 64;

/** The value of `TimerTable.sweptToMs` once the sweep has visited all timers. */
export const SWEPT_ALL_MS = Number.MAX_SAFE_INTEGER;

/** The fields of a journal's position that lead to the timers of its sleeps. */
export type SleepList = Pick<JournalPosition, "sleeps" | "sleepPageCount">;

/** One run of an invocation. */
type Sleeper = Pick<SleepTimer, "invocationId" | "incarnation">;

/** Returns the list with one more sleep, or unchanged if the partition lists none yet. */
export function listSleep({ state }: Turn, list: SleepList, timer: SleepTimer): SleepList {
  const { sleeps = [], sleepPageCount } = list;
  const { timeMs, completionId, invocationId, incarnation } = timer;
  const isListed = sleeps.some((it) => it.completionId === completionId && it.timeMs === timeMs);
  if (isListed || state.timers.sweptToMs() === undefined) return list;
  const added = { timeMs, completionId };
  if (sleeps.length < SLEEPS_MAX) return { sleeps: [...sleeps, added], sleepPageCount };
  const page = sleepPageCount ?? 0;
  state.sleepPages.add({ invocationId, incarnation, page }, sleeps);
  return { sleeps: [added], sleepPageCount: page + 1 };
}

/**
 * Returns the list without a sleep that has completed. If a handler has used its completion id for
 * a later sleep too, that one stays, since it still has a timer. Pages never change.
 */
export function unlistSleep({ nowMs }: Turn, list: SleepList, completionId: number): SleepList {
  const sleeps = list.sleeps?.filter((it) => it.completionId !== completionId || it.timeMs > nowMs);
  return { sleeps: sleeps?.length === 0 ? undefined : sleeps, sleepPageCount: list.sleepPageCount };
}

/** Removes the timers of an invocation that ends: some now, and the rest in later records. */
export function dropSleeps(
  turn: Turn,
  invocationId: InvocationId,
  incarnation: number,
  { sleeps, sleepPageCount }: SleepList,
): void {
  if (sleeps !== undefined) removeTimers(turn, { invocationId, incarnation }, sleeps);
  if (sleepPageCount !== undefined)
    dropPageLater(turn, { invocationId, incarnation, page: sleepPageCount - 1 });
}

/** Removes a page with its timers, and the pages before it in later records. */
export function dropSleepPage(
  turn: Turn,
  { targetId, incarnation, page }: OutboxMessage & { readonly kind: "drop-sleeps" },
): void {
  const id = { invocationId: targetId, incarnation, page };
  removeTimers(turn, id, turn.state.sleepPages.take(id));
  if (page > 0) dropPageLater(turn, { ...id, page: page - 1 });
}

function dropPageLater(turn: Turn, { invocationId, incarnation, page }: SleepPageId): void {
  sendThroughOutbox(turn, { kind: "drop-sleeps", targetId: invocationId, incarnation, page });
}

function removeTimers(turn: Turn, owner: Sleeper, sleeps: readonly OpenSleep[]): void {
  const { invocationId, incarnation } = owner;
  for (const { timeMs, completionId } of sleeps) {
    turn.state.timers.remove({ kind: "sleep", timeMs, invocationId, completionId, incarnation });
  }
}
