import type { Clock } from "#base/clock";
import type { ActiveInvocation } from "./active-invocation.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "./deadlines.ts";
import type { ParkedRows, Row } from "./parked-rows.ts";

/** A retry is rounded up to share its timer: by at most a 16th of its delay, or this. */
export const LATE_MS_MAX = 64;
/** Retries that were made when due, and that the deployment has not taken yet. */
const UNTAKEN_MAX = 512;
/** Pause between two looks at those. */
const LOOK_MS = 50;
/** A request counts as taken after this time, since some deployments answer only at the end. */
const TAKEN_MS = 250;
/** Retries without a response. More would only slow a deployment that is behind. */
const UNANSWERED_MAX = 1_024;
/** A request no longer counts among those after this time: its handler is a long one. */
const LONG_MS = 60_000;
/** Due retries that are dealt with before the event loop serves others. */
const AT_ONCE_MAX = 10_000;

export interface BacklogParts {
  readonly rows: ParkedRows<unknown>;
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  /** Counts a due retry as failed and gives the delay of the next; undefined if it must be made. */
  shareFailure(row: Row): number | undefined;
  /** Takes an invocation out of the table, and makes the retry that is due. */
  retry(row: Row): ActiveInvocation;
}

/** Retries that are due at the same time. */
interface Batch extends Deadline {
  readonly list: Row;
}

/**
 * When the parked invocations of one service retry at one deployment. Those that are due wait in
 * the table until the deployment, the slots and the store have taken the ones before them.
 */
export class Backlog implements Deadline {
  readonly #parts: BacklogParts;
  readonly #batches = new Map<number, Batch>();
  readonly #due: Row;
  #unanswered: ActiveInvocation[] = [];
  /** How long that list may get before the next look at it. */
  #room = UNTAKEN_MAX;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  /** Its owner counts the rows, and closes it with the last one. */
  count = 0;

  // Fields of `Deadline`, written by `Deadlines`.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  constructor(parts: BacklogParts) {
    this.#parts = parts;
    this.#due = parts.rows.addList();
  }

  /** The list of the rows that are due after this delay. */
  listAfter(delayMs: number): Row {
    const { rows, clock, deadlines } = this.#parts;
    let stepMs = LATE_MS_MAX;
    while (stepMs > 1 && stepMs * 16 > delayMs) stepMs /= 2;
    const nowMs = clock.monotonicMs();
    const dueMs = Math.ceil((nowMs + delayMs) / stepMs) * stepMs;
    const known = this.#batches.get(dueMs);
    if (known !== undefined) return known.list;
    const batch: Batch = {
      list: rows.addList(),
      dueMs,
      heapIndex: NOT_SCHEDULED,
      fire: () => this.#onDue(dueMs, batch),
    };
    this.#batches.set(dueMs, batch);
    deadlines.schedule(batch, dueMs - nowMs);
    return batch.list;
  }

  get firstDue(): Row | undefined {
    return this.#parts.rows.firstOf(this.#due);
  }

  /** One whose retry is still to come. */
  get firstEarly(): Row | undefined {
    for (const [dueMs, batch] of this.#batches) {
      const row = this.#parts.rows.firstOf(batch.list);
      if (row !== undefined) return row;
      this.#drop(dueMs, batch);
    }
    return undefined;
  }

  /** Deals with the retries that are due, in their order. */
  fire(): void {
    const { rows, deadlines } = this.#parts;
    for (let left = AT_ONCE_MAX; this.count > 0; left--) {
      const row = this.firstDue;
      if (row === undefined) return;
      if (left === 0 || !this.#hasRoom()) {
        deadlines.schedule(this, left === 0 ? 0 : LOOK_MS);
        return;
      }
      const delayMs = this.#parts.shareFailure(row);
      if (delayMs === undefined) this.#unanswered.push(this.#parts.retry(row));
      else rows.move(row, this.listAfter(delayMs));
    }
  }

  /** Gives back its lists, which are empty, and its timers. */
  close(): void {
    for (const [dueMs, batch] of this.#batches) this.#drop(dueMs, batch);
    this.#parts.deadlines.cancel(this);
    this.#parts.rows.remove(this.#due);
  }

  #onDue(dueMs: number, batch: Batch): void {
    // A deadline that was due with this one may have emptied and dropped it.
    if (this.#batches.get(dueMs) !== batch) return;
    this.#parts.rows.moveAll(batch.list, this.#due);
    this.#drop(dueMs, batch);
    this.fire();
  }

  #drop(dueMs: number, batch: Batch): void {
    this.#batches.delete(dueMs);
    this.#parts.deadlines.cancel(batch);
    this.#parts.rows.remove(batch.list);
  }

  #hasRoom(): boolean {
    if (this.#unanswered.length < this.#room) return true;
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#lookedAtMs < LOOK_MS) return false;
    this.#lookedAtMs = nowMs;
    this.#unanswered = this.#unanswered.filter((active) => !isTaken(active, nowMs - LONG_MS));
    const taken = this.#unanswered.filter((active) => isTaken(active, nowMs - TAKEN_MS));
    this.#room = Math.min(UNANSWERED_MAX, taken.length + UNTAKEN_MAX);
    return this.#unanswered.length < this.#room;
  }
}

/** True if the attempt has a response, has ended, or was sent by the given time. */
function isTaken({ phase, stream, startedAtMs }: ActiveInvocation, sentByMs: number): boolean {
  if (stream !== undefined) return stream.hasHead || startedAtMs <= sentByMs;
  return phase === "over" || phase === "backing-off";
}
