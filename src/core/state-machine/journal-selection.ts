import type { JournalEntry } from "#core/model/index";

/** Chooses the entries that a reader needs, so that a long journal is not loaded whole. */
export interface JournalFilter {
  /** Identifies the filter in the cache. Filters with the same name must give the same results. */
  readonly name: string;
  /** Returns the entry, a smaller substitute for it, or undefined to leave it out. */
  keep(entry: JournalEntry): JournalEntry | undefined;
}

/** A part of a journal. */
export interface JournalQuery {
  /** The index of the first entry; 0 by default. */
  readonly from?: number;
  /** The index after the last entry; the journal's end by default. */
  readonly end?: number;
  /** The selection ends once the bodies of its entries have this many bytes. */
  readonly bytesMax?: number;
  readonly filter?: JournalFilter;
}

/** Returns a filter for the entries of some types. */
export function entriesOfTypes(...types: readonly number[]): JournalFilter {
  return { name: types.join(), keep: (entry) => (types.includes(entry.type) ? entry : undefined) };
}

/** Collects the result of a `JournalQuery` from consecutive runs of entries. */
export class JournalSelection {
  readonly #query: JournalQuery;
  readonly entries: JournalEntry[];
  /** The index of the first entry that the selection has not seen. */
  next: number;
  bytes: number;

  /**
   * @param begun a partial selection for the same query to continue from; it is copied, not changed
   */
  constructor(query: JournalQuery, begun?: JournalSelection) {
    this.#query = query;
    this.entries = begun?.entries.slice() ?? [];
    this.next = begun?.next ?? query.from ?? 0;
    this.bytes = begun?.bytes ?? 0;
  }

  /** Returns whether the selection still needs an entry below this index. */
  needsBelow(index: number): boolean {
    const { end = index, bytesMax = Number.POSITIVE_INFINITY } = this.#query;
    return this.next < Math.min(end, index) && this.bytes < bytesMax;
  }

  /**
   * Adds the entries that the query selects from `run`, a sequence of consecutive journal entries.
   * The sequence must not begin after the index `next`.
   * @param first the index of the first entry in `run`
   * @param detach copies an entry that the filter keeps, so that it does not keep all of `run` in
   *   memory
   */
  add(run: readonly JournalEntry[], first: number, detach?: (entry: JournalEntry) => JournalEntry) {
    const { filter } = this.#query;
    while (this.needsBelow(first + run.length)) {
      const entry = run[this.next++ - first] as JournalEntry;
      const kept = filter === undefined ? entry : filter.keep(entry);
      if (kept === undefined) continue;
      this.entries.push(detach !== undefined && filter !== undefined ? detach(kept) : kept);
      this.bytes += kept.body.length;
    }
  }
}
