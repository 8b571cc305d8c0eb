/**
 * Numbers the outbox messages of a partition that has lost part of its history, because it restarts
 * from a snapshot, or from a replica that was behind the lost ones.
 *
 * Receivers drop messages whose number is not above the highest that they have seen, which may come
 * from the lost history. So the partition continues far above all earlier numbers. Messages that it
 * still holds keep their numbers, so that receivers can deduplicate them.
 */
import type { KeyValueEngine } from "#engine";
import { addRollback, type ReplicaRollback, readMarkerOfCompleteTables } from "./marker.ts";

/**
 * After a loss of data, outbox sequence numbers restart at the current time in milliseconds times
 * this factor. No partition sends that fast, and the numbers last until the year 2248.
 */
const NUMBERS_PER_MS = 1_024;
/**
 * The minimum jump of the outbox sequence number after a loss, in case the clock is wrong. No lost
 * part of a log can have sent this many messages.
 */
const LOST_MAX = 2 ** 30;

/**
 * Returns a sequence number above all that a partition has used in any history.
 *
 * It derives from the time, so no replica has to know about earlier rollbacks. Counting up from it
 * never overtakes the clock.
 * @param last the highest number that this replica knows
 */
export function outboxSequenceAfterLoss(last: number, timeMs: number): number {
  return Math.max(Math.floor(timeMs) * NUMBERS_PER_MS, last + LOST_MAX);
}

/**
 * The rollbacks of a replica: log indexes after which other replicas had records that are lost.
 * Outbox numbers jump ahead after each of them, also when the log is replayed after a crash.
 */
export class ReplicaRollbacks {
  readonly #engine: KeyValueEngine;
  readonly #partitionId: number;
  /**
   * The rollbacks (losses of log records) whose log index this replica has not applied past yet, in
   * ascending order.
   */
  #pending: readonly ReplicaRollback[] = [];

  constructor(engine: KeyValueEngine, partitionId: number) {
    this.#engine = engine;
    this.#partitionId = partitionId;
  }

  /** Reads the rollbacks from the marker. Rejects if a restore has left the tables incomplete. */
  async load(): Promise<void> {
    const marker = await readMarkerOfCompleteTables(this.#engine, this.#partitionId);
    this.#pending = marker?.rollbacks ?? [];
  }

  /**
   * Returns the outbox sequence number from which the log record at `index` counts up: `last`, or a
   * higher number if the replica lost records before `index`.
   */
  lastBefore(index: number, last: number): number {
    let highest = last;
    for (let next = this.#pending[0]; next !== undefined && next.index < index;) {
      highest = Math.max(highest, next.sequence);
      this.#pending = this.#pending.slice(1);
      next = this.#pending[0];
    }
    return highest;
  }

  /**
   * Durably records that the log records after `index` are lost. `last` is the last outbox sequence
   * number, and `writtenIndex` the engine's applied index.
   */
  async add(
    index: number,
    now: { readonly timeMs: number; readonly last: number; readonly writtenIndex: number },
  ): Promise<void> {
    const last = this.#pending.at(-1)?.sequence ?? now.last;
    const rollback = { index, sequence: outboxSequenceAfterLoss(last, now.timeMs) };
    this.#pending = await addRollback(this.#engine, this.#partitionId, rollback, now.writtenIndex);
  }
}
