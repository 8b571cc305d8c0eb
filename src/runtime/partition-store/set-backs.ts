/**
 * Numbers of outbox messages in a partition that has lost a part of its history: one that starts
 * from a snapshot, or from a replica that knew less than those that are gone.
 *
 * Receivers drop what is not above the highest number they have seen, and may have seen some that
 * the lost history had given. So the partition goes on far above all of them. What it still holds
 * from before keeps its number, by which receivers know it.
 */
import type { KeyValueEngine } from "#engine";
import { addSetBack, readWholeMarker, type SetBack } from "./marker.ts";

/** More than a partition sends in a millisecond; lasts until the year 2248. */
const NUMBERS_PER_MS = 1_024;
/** More than any lost part of a log can have sent; counts where the clock is wrong. */
const LOST_MAX = 2 ** 30;

/**
 * A number above all that a partition has ever given, in any history.
 *
 * It is made of the time, so that no replica has to know how often the partition was set back
 * before, and where. What is counted up from there never catches up with the clock.
 *
 * @param last the highest number that is known here
 */
export function sequenceAfterLoss(last: number, timeMs: number): number {
  return Math.max(Math.floor(timeMs) * NUMBERS_PER_MS, last + LOST_MAX);
}

/**
 * Places in the log of a replica behind which others knew more, and were lost. Numbers begin anew
 * behind each of them, also when the log is applied again after a crash.
 */
export class SetBacks {
  readonly #engine: KeyValueEngine;
  readonly #partitionId: number;
  /** Those ahead, ascending. */
  #places: readonly SetBack[] = [];

  constructor(engine: KeyValueEngine, partitionId: number) {
    this.#engine = engine;
    this.#partitionId = partitionId;
  }

  /** Rejects when the tables are not whole. */
  async load(): Promise<void> {
    const marker = await readWholeMarker(this.#engine, this.#partitionId);
    this.#places = marker?.setBacks ?? [];
  }

  /** What to count on from when the record at `index` is next, and `last` is the last number. */
  lastBefore(index: number, last: number): number {
    let highest = last;
    for (let next = this.#places[0]; next !== undefined && next.index < index; ) {
      highest = Math.max(highest, next.sequence);
      this.#places = this.#places.slice(1);
      next = this.#places[0];
    }
    return highest;
  }

  /** Adds a place, durably; `last` is the last number, and `writtenIndex` what the tables hold. */
  async add(
    index: number,
    now: { readonly timeMs: number; readonly last: number; readonly writtenIndex: number },
  ): Promise<void> {
    const last = this.#places.at(-1)?.sequence ?? now.last;
    const place = { index, sequence: sequenceAfterLoss(last, now.timeMs) };
    this.#places = await addSetBack(this.#engine, this.#partitionId, place, now.writtenIndex);
  }
}
