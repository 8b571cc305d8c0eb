import { expect } from "vitest";
import type { Entry, Snapshot } from "#raft";

/** What is known to be true of a group, from the outside, over a whole run. */
export class SafetyModel {
  readonly #leaders = new Map<number, number>();
  /** Every entry ever written, by index and term, with the term of the entry before it. */
  readonly #written = new Map<string, { previousTerm: number | undefined; data: string }>();
  /** Applied entries by index: the history on which all replicas have to agree. */
  readonly #applied = new Map<number, { term: number; data: string }>();
  #lastApplied: number;
  readonly #readFloors = new Map<number, number>();

  constructor(startIndex: number) {
    this.#lastApplied = startIndex;
  }

  get lastApplied(): number {
    return this.#lastApplied;
  }

  get readsAnswered(): number {
    return this.#answered;
  }
  #answered = 0;

  get leaderships(): number {
    return this.#leaders.size;
  }

  /** Election safety: a term has at most one leader. */
  noteLeader(term: number, id: number): void {
    const known = this.#leaders.get(term) ?? id;
    expectSame(known, id, `leader of term ${term}`);
    this.#leaders.set(term, id);
  }

  /** Leader completeness: what was applied anywhere is in the log of every later leader. */
  checkLeaderLog(firstIndex: number, termAt: (index: number) => unknown): void {
    for (let index = firstIndex; index <= this.#lastApplied; index += 1) {
      const applied = this.#applied.get(index);
      if (applied !== undefined) expectSame(termAt(index), applied.term, `leader's ${index}`);
    }
  }

  /**
   * Log matching: index and term determine the entry and, through the term of its predecessor,
   * everything before it.
   */
  noteWritten(entry: Entry, previousTerm: number | undefined): void {
    const key = `${entry.index}/${entry.term}`;
    const known = this.#written.get(key);
    const data = text(entry);
    if (known === undefined) {
      this.#written.set(key, { previousTerm, data });
      return;
    }
    expectSame(data, known.data, `entry ${key}`);
    if (previousTerm === undefined) return;
    known.previousTerm ??= previousTerm;
    expectSame(previousTerm, known.previousTerm, `entry before ${key}`);
  }

  /** State machine safety: all replicas apply the same entry at an index. */
  noteApplied(entry: Entry): void {
    const { term, index } = entry;
    const data = text(entry);
    const known = this.#applied.get(index) ?? { term, data };
    expectSame(term, known.term, `term of applied ${index}`);
    expectSame(data, known.data, `applied ${index}`);
    this.#applied.set(index, known);
    this.#lastApplied = Math.max(this.#lastApplied, index);
  }

  /** A snapshot stands for entries that were applied. */
  checkSnapshot({ index, term }: Snapshot): void {
    const applied = this.#applied.get(index);
    if (applied !== undefined) expect(term, `snapshot at ${index}`).toBe(applied.term);
    expect(index).toBeLessThanOrEqual(this.#lastApplied);
  }

  /** A read has to see everything that was applied anywhere when it was asked for. */
  noteReadRequest(id: number): void {
    this.#readFloors.set(id, this.#lastApplied);
  }

  noteReadAnswer(id: number, index: number): void {
    this.#answered += 1;
    expect(index, `read ${id}`).toBeGreaterThanOrEqual(this.#readFloors.get(id) ?? 0);
  }
}

/** Compares as `toBe` does. A run compares after every step, and `expect` is slow even to agree. */
export function expectSame(actual: unknown, expected: unknown, what: string): void {
  if (!Object.is(actual, expected)) expect(actual, what).toBe(expected);
}

function text(entry: Entry): string {
  return `${entry.type} ${entry.data.join(" ")}`;
}
