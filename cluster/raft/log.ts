import { assert } from "#base/assert";
import { type Entry, NO_ENTRIES, takeEntriesWithinBytes, totalEncodedSize } from "./entry.ts";
import { UnstableLog } from "./log-unstable.ts";
import type { RaftLogger } from "./options.ts";
import type { Snapshot } from "./snapshot.ts";
import type { MissingIndexReason, RaftStorage } from "./storage.ts";

export interface RaftLogOptions {
  readonly storage: RaftStorage;
  /**
   * The most encoded bytes of committed entries that may be out for applying and not yet
   * acknowledged.
   */
  readonly applyingBytesMax: number;
  readonly logSink: RaftLogger | undefined;
}

/** The entries of one append message, with the position that they follow. */
export interface AppendedEntries {
  /** Index of the entry just before `entries`. `previousTerm` is that entry's term. */
  readonly previousIndex: number;
  readonly previousTerm: number;
  readonly entries: readonly Entry[];
  readonly leaderCommit: number;
}

/** A position in a log; term 0 stands for unknown. */
export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

/**
 * The log of one replica: stable entries in storage, unstable ones in memory.
 *
 *   L1  `applied <= applying <= committed <= lastIndex()`
 *   L2  none of the four ever decreases, except the last index by truncation above `committed`
 *   L3  while a snapshot waits to be installed, no entries are handed out for application
 */
export class RaftLog {
  readonly storage: RaftStorage;
  readonly unstable: UnstableLog;
  committed: number;
  /** The highest index that was handed to the state machine, which may not have applied it yet. */
  applying: number;
  applied: number;
  readonly applyingBytesMax: number;
  #applyingBytes = 0;
  #applyingPaused = false;
  readonly #logSink: RaftLogger | undefined;

  constructor(options: RaftLogOptions) {
    const { storage, logSink } = options;
    this.storage = storage;
    this.applyingBytesMax = options.applyingBytesMax;
    this.#logSink = logSink;
    this.unstable = new UnstableLog(storage.lastIndex() + 1, logSink);
    const before = storage.firstIndex() - 1;
    this.committed = before;
    this.applying = before;
    this.applied = before;
  }

  firstIndex(): number {
    const { snapshot } = this.unstable;
    return snapshot === undefined ? this.storage.firstIndex() : snapshot.index + 1;
  }

  lastIndex(): number {
    const last = this.unstable.lastIndex();
    return last === -1 ? this.storage.lastIndex() : last;
  }

  /** Returns the term at `index`. Terms are available from `firstIndex() - 1` to `lastIndex()`. */
  term(index: number): number | MissingIndexReason {
    const unstable = this.unstable.term(index);
    if (unstable !== -1) return unstable;
    if (index + 1 < this.firstIndex()) return "compacted";
    if (index > this.lastIndex()) return "unavailable";
    return this.storage.term(index);
  }

  /** Term at `index`, or 0 if it is not known. */
  termOrZero(index: number): number {
    const term = this.term(index);
    return typeof term === "number" ? term : 0;
  }

  lastTerm(): number {
    const term = this.term(this.lastIndex());
    assert(typeof term === "number", "the term of the last entry is known");
    return term;
  }

  matchTerm(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /** True if a log that ends at this position is at least as up to date as this log. */
  isUpToDate(last: LogPosition): boolean {
    const ownTerm = this.lastTerm();
    return last.term > ownTerm || (last.term === ownTerm && last.index >= this.lastIndex());
  }

  /**
   * Appends a leader's entries if this log contains the entry that precedes them.
   *
   * Only entries from the first conflict on are written, because the message may be old and this
   * log may already hold newer entries after it.
   *
   * @returns the last index known to match the leader's log, or -1 if the preceding entry is not in
   *   this log
   */
  maybeAppend(appended: AppendedEntries): number {
    const { previousIndex, previousTerm, entries, leaderCommit } = appended;
    if (!this.matchTerm(previousIndex, previousTerm)) return -1;
    const lastNew = previousIndex + entries.length;
    const conflict = this.#findConflict(entries);
    if (conflict < entries.length) {
      assert(
        previousIndex + 1 + conflict > this.committed,
        "a leader never rewrites what is committed",
      );
      this.append(conflict === 0 ? entries : entries.slice(conflict));
    }
    this.commitTo(Math.min(leaderCommit, lastNew));
    return lastNew;
  }

  /**
   * Appends entries, replacing existing entries from the first new index on. Returns the new last
   * index.
   */
  append(entries: readonly Entry[]): number {
    const first = entries[0];
    if (first !== undefined) {
      assert(first.index > this.committed, "only uncommitted entries are truncated");
      this.unstable.truncateAndAppend(entries);
    }
    return this.lastIndex();
  }

  /**
   * Returns the last position at or below `index` whose term is at most `term`.
   *
   * It is used after a rejected append: later entries have higher terms than the other replica's
   * entries, so they cannot match and need not be probed.
   */
  findConflictByTerm(index: number, term: number): LogPosition {
    for (let at = index; at > 0; at -= 1) {
      const own = this.term(at);
      // This entry's term is unknown, as after compaction, so the entry might match the other log.
      if (typeof own !== "number") return { index: at, term: 0 };
      if (own <= term) return { index: at, term: own };
    }
    return { index: 0, term: 0 };
  }

  /** Raises the commit index; never lowers it. */
  commitTo(index: number): void {
    if (index <= this.committed) return;
    assert(index <= this.lastIndex(), "what is committed is in the log; was the log damaged?");
    this.committed = index;
  }

  /** Commits up to `index` if that raises the commit index and the entry there has `term`. */
  maybeCommit(index: number, term: number): boolean {
    if (term === 0 || index <= this.committed || !this.matchTerm(index, term)) return false;
    this.commitTo(index);
    return true;
  }

  /** Entries from `from` on, within a budget of encoded bytes; empty above the last index. */
  entriesFrom(from: number, bytesMax: number): readonly Entry[] | MissingIndexReason {
    const last = this.lastIndex();
    return from > last ? NO_ENTRIES : this.slice(from, last + 1, bytesMax);
  }

  /**
   * Returns the entries `[lo, hi)`, as many as fit into `bytesMax` but at least one. `hi` must not
   * exceed `lastIndex() + 1`.
   */
  slice(lo: number, hi: number, bytesMax: number): readonly Entry[] | MissingIndexReason {
    if (lo >= hi) return NO_ENTRIES;
    const { unstable } = this;
    const range = { from: lo - unstable.offset, to: hi - unstable.offset };
    if (range.from >= 0) return takeEntriesWithinBytes(unstable.entries, range, bytesMax);
    if (lo < this.firstIndex()) return "compacted";
    const cut = Math.min(hi, unstable.offset);
    const stable = this.storage.entries(lo, cut, bytesMax);
    if (stable === "compacted") return stable;
    assert(stable !== "unavailable", "entries below the unstable offset are in storage");
    if (hi <= cut || stable.length < cut - lo) return stable;
    return this.#extend(stable, range.to, bytesMax);
  }

  /**
   * Returns the highest index that may be applied: the commit index, capped at the last durable
   * entry unless `allowUnstable`.
   */
  maxAppliableIndex(allowUnstable: boolean): number {
    return allowUnstable ? this.committed : Math.min(this.committed, this.unstable.offset - 1);
  }

  hasNextCommitted(allowUnstable: boolean): boolean {
    return (
      this.applying < this.maxAppliableIndex(allowUnstable) &&
      !this.#applyingPaused &&
      this.unstable.snapshot === undefined
    );
  }

  /** Committed entries not yet handed out for application, within the apply budget. */
  nextCommitted(allowUnstable: boolean): readonly Entry[] {
    if (!this.hasNextCommitted(allowUnstable)) return NO_ENTRIES;
    const budget = this.applyingBytesMax - this.#applyingBytes;
    assert(budget > 0, "application is paused when its budget is used up");
    const hi = this.maxAppliableIndex(allowUnstable) + 1;
    const entries = this.slice(this.applying + 1, hi, budget);
    assert(typeof entries !== "string", "unapplied entries are not compacted");
    return entries;
  }

  /**
   * Records that these committed entries were handed to the state machine, and counts them against
   * the byte limit.
   */
  acceptApplying(entries: readonly Entry[], allowUnstable: boolean): void {
    const last = entries[entries.length - 1];
    if (last === undefined) return;
    assert(last.index <= this.committed, "only committed entries are applied");
    this.applying = last.index;
    // If committed entries remain after this batch, the byte limit has cut it short. Hand out no
    // more until some are applied.
    if (this.applyingBytesMax === Number.POSITIVE_INFINITY) {
      this.#applyingPaused = last.index < this.maxAppliableIndex(allowUnstable);
      return;
    }
    this.#applyingBytes += totalEncodedSize(entries);
    this.#applyingPaused =
      this.#applyingBytes >= this.applyingBytesMax ||
      last.index < this.maxAppliableIndex(allowUnstable);
  }

  /**
   * Records that all entries up to `index` are applied, and returns `size` bytes to the apply
   * budget.
   */
  appliedTo(index: number, size: number): void {
    assert(index <= this.committed, "only committed entries are applied");
    assert(index >= this.applied, "the applied index never decreases");
    this.applied = index;
    this.applying = Math.max(this.applying, index);
    this.#applyingBytes = Math.max(0, this.#applyingBytes - size);
    this.#applyingPaused = this.#applyingBytes >= this.applyingBytesMax;
  }

  /** Returns the snapshot that is being installed, or else a snapshot from storage. */
  snapshot(): Snapshot | "temporarily-unavailable" {
    return this.unstable.snapshot ?? this.storage.snapshot();
  }

  restore(snapshot: Snapshot): void {
    this.#logSink?.info(
      `log [${this.describe()}] starts to restore snapshot ` +
        `[index: ${snapshot.index}, term: ${snapshot.term}]`,
    );
    this.committed = snapshot.index;
    this.unstable.restore(snapshot);
  }

  describe(): string {
    const { unstable } = this;
    return (
      `committed=${this.committed}, applied=${this.applied}, applying=${this.applying}, ` +
      `unstable.offset=${unstable.offset}, ` +
      `unstable.offsetInProgress=${unstable.offsetInProgress}, ` +
      `len(unstable.Entries)=${unstable.entries.length}`
    );
  }

  /**
   * Returns the position in `entries` of the first entry that this log lacks or has with another
   * term, or `entries.length` if there is none.
   */
  #findConflict(entries: readonly Entry[]): number {
    const last = this.lastIndex();
    for (let position = 0; position < entries.length; position += 1) {
      const { index, term } = entries[position] as Entry;
      if (index > last) return position;
      const own = this.term(index);
      if (own === term) continue;
      this.#logSink?.info(
        `found conflict at index ${index} ` +
          `[existing term: ${typeof own === "number" ? own : 0}, conflicting term: ${term}]`,
      );
      return position;
    }
    return entries.length;
  }

  /**
   * Extends a slice of stable entries with the first `to` unstable entries, as far as the budget
   * allows.
   */
  #extend(stable: Entry[], to: number, bytesMax: number): readonly Entry[] {
    const { entries } = this.unstable;
    if (bytesMax === Number.POSITIVE_INFINITY) {
      for (let at = 0; at < to; at += 1) stable.push(entries[at] as Entry);
      return stable;
    }
    const rest = bytesMax - totalEncodedSize(stable);
    if (rest <= 0) return stable;
    const added = takeEntriesWithinBytes(entries, { from: 0, to }, rest);
    // `takeEntriesWithinBytes` returns at least one entry even if it exceeds the budget. Leave that
    // entry out.
    if (added.length === 1 && totalEncodedSize(added) > rest) return stable;
    for (const entry of added) stable.push(entry);
    return stable;
  }
}
