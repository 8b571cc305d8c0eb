import { assert, assertPresent } from "#base/assert";
import { ClusterError } from "#base/cluster-error";
import { EntryLengths } from "#base/compressed-header";
import type {
  ConfState,
  Entry,
  HardState,
  InitialRaftState,
  MissingIndexReason,
  RaftStorage,
  Snapshot,
} from "#raft";
import { EntryCache } from "./entry-cache.ts";
import type { LogPosition } from "./log-batch.ts";
import { RecordIndex, type RecordLocation } from "./record-index.ts";

/** Membership as of a log index. */
export interface StoredConfState {
  readonly index: number;
  readonly confState: ConfState;
}

/** Reads a record of entries from disk. It throws if verification fails. */
export type EntriesReader = (location: RecordLocation) => readonly Entry[];

/** Consecutive log entries of one term that are durable, with their location on disk. */
export interface DurableEntryRange {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
  readonly location: RecordLocation;
}

/**
 * A truncation of the log, which replaced the entries from `index` on. `generation` is the count of
 * truncations, including this one.
 */
interface Truncation {
  readonly generation: number;
  readonly index: number;
}

/** Describes a snapshot of the group's state that can be taken now; see `RaftStorage.snapshot`. */
export type SnapshotProvider = () => Snapshot | undefined;

/**
 * An upper bound on the overhead that the Raft core adds to an entry's payload size when it applies
 * its byte limits.
 */
const ENTRY_BUDGET_BYTES = 24;
const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

/**
 * The in-memory view of one group's log, which is the Raft core's `RaftStorage`. It holds the
 * terms, the disk locations of entries, and the newest entries themselves. Only the log store and
 * recovery modify it.
 *
 * Invariant L1: every index from `compacted.index + 1` to `lastIndex()` is in memory or at a known
 * location on disk, and entries that are not durable yet are in memory.
 */
export class GroupLog implements RaftStorage {
  readonly group: number;
  /**
   * The replica that owns this log. It is 0 if an earlier version wrote the log without recording
   * that.
   */
  replicaId = 0;
  /** Called when a follower needs entries that have been compacted. */
  snapshotProvider: SnapshotProvider | undefined;
  readonly #read: EntriesReader;
  readonly #cache = new EntryCache();
  readonly #records = new RecordIndex();
  #compacted: LogPosition = { index: 0, term: 0 };
  #lastIndex = 0;
  #durableIndex = 0;
  #appendedBytes = 0;
  readonly #appendedLengths = new EntryLengths();
  /** Compression has saved this many bytes of the entries since the state machine last flushed. */
  unflushedSavings = 0;
  #hardState: HardState = { term: 0, vote: 0, commit: 0 };
  #configurations: StoredConfState[] = [];
  /** Indexes of membership changes that were found on disk, ascending. */
  #changes: number[] = [];
  /** Runs of equal terms, by the first index of each. */
  #termRuns: LogPosition[] = [];
  /**
   * The number of truncations so far. It reveals whether entries were replaced while they were
   * being written, so that their disk location is stale.
   */
  #generation = 0;
  #truncations: Truncation[] = [];
  /** The applied index at startup. `initialState` returns the membership as of this index. */
  #appliedIndex = 0;

  constructor(group: number, read: EntriesReader) {
    this.group = group;
    this.#read = read;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  /** Index and term of the last compacted entry. */
  get compacted(): LogPosition {
    return this.#compacted;
  }

  /** Memberships by ascending index. The first is the membership at the compacted index. */
  get configurations(): readonly StoredConfState[] {
    return this.#configurations;
  }

  /**
   * Approximate bytes of the entries above the compacted index. Entries that were replaced may
   * still count.
   */
  get appendedBytes(): number {
    return this.#appendedBytes;
  }

  /** Approximate memory that the cached entries take. */
  get cachedBytes(): number {
    return this.#cache.bytes;
  }

  /** Number of truncations so far; see `recordLocation`. */
  get generation(): number {
    return this.#generation;
  }

  /**
   * The segment that holds the oldest entry that is still needed, or undefined if no such entry is
   * on disk.
   */
  get oldestSegment(): number | undefined {
    return this.#lastIndex === this.#compacted.index ? undefined : this.#records.oldest?.segment;
  }

  /** Bytes on disk that are still needed. */
  get recordBytes(): number {
    return this.#records.bytes;
  }

  initialState(): InitialRaftState {
    return { hardState: this.#hardState, confState: this.confStateAt(this.#appliedIndex) };
  }

  firstIndex(): number {
    return this.#compacted.index + 1;
  }

  lastIndex(): number {
    return this.#lastIndex;
  }

  term(index: number): number | MissingIndexReason {
    if (index < this.#compacted.index) return "compacted";
    if (index > this.#lastIndex) return "unavailable";
    if (index === this.#compacted.index) return this.#compacted.term;
    const runs = this.#termRuns;
    let i = runs.length - 1;
    while (i > 0 && (runs[i] as LogPosition).index > index) i--;
    return (runs[i] as LogPosition).term;
  }

  entries(lo: number, hi: number, bytesMax: number): Entry[] | MissingIndexReason {
    if (lo < this.firstIndex()) return "compacted";
    if (hi > this.#lastIndex + 1) return "unavailable";
    const found: Entry[] = [];
    let bytes = 0;
    let onDisk: readonly Entry[] = [];
    for (let index = lo; index < hi; index++) {
      let entry = this.#cache.get(index);
      if (entry === undefined) {
        const first = onDisk[0];
        if (first === undefined || index >= first.index + onDisk.length) {
          onDisk = this.#readFrom(index, hi);
        }
        entry = onDisk[index - (onDisk[0] as Entry).index] as Entry;
      }
      bytes += entry.data.length + ENTRY_BUDGET_BYTES;
      if (bytes > bytesMax && found.length > 0) break;
      found.push(entry);
    }
    return found;
  }

  snapshot(): Snapshot | "temporarily-unavailable" {
    return this.snapshotProvider?.() ?? "temporarily-unavailable";
  }

  /**
   * Returns the index up to which the log must be compacted so that at most `bytesMax` bytes of
   * durable entries remain.
   */
  indexBelowNewest(bytesMax: number): number {
    const start = this.#records.startOfNewest(bytesMax);
    return start === undefined ? this.#durableIndex : Math.max(start - 1, this.#compacted.index);
  }

  /** Returns the approximate bytes on disk of the entries up to `index`. */
  recordBytesUpTo(index: number): number {
    return this.#records.bytesUpTo(index);
  }

  /**
   * Returns the Raft membership in effect at `index`. If none is known at or below that index,
   * returns the oldest known membership.
   */
  confStateAt(index: number): ConfState {
    const known = this.#configurations;
    const newest = known.findLast((configuration) => configuration.index <= index) ?? known[0];
    return newest?.confState ?? EMPTY_CONF_STATE;
  }

  /**
   * Aligns the log with the state machine's applied index at startup. The Raft core gets the
   * membership as of that index, and a lower commit index is raised to it.
   * @throws ClusterError `LOG_CORRUPTED` if the log and the store do not match
   */
  startFrom(appliedIndex: number): void {
    if (appliedIndex > this.#lastIndex || appliedIndex < this.#compacted.index) {
      throw new ClusterError(
        "LOG_CORRUPTED",
        `Group ${this.group} has applied up to ${appliedIndex}, but its log holds ` +
          `${this.firstIndex()} to ${this.#lastIndex}: entries are lost, or the store belongs to ` +
          "another log. Restore the data directory, or start this node anew under another name",
      );
    }
    // A membership change counts as applied only after the resulting membership is stored. So if
    // that membership is missing, the end of the log was lost.
    const known = this.#configurations.findLast(({ index }) => index <= appliedIndex);
    const isUnknown = (change: number): boolean =>
      change <= appliedIndex && change > (known?.index ?? 0);
    if (this.#changes.some(isUnknown)) {
      throw new ClusterError(
        "LOG_CORRUPTED",
        `Group ${this.group} has applied a change of its members, but its log does not hold the ` +
          "result: its end is lost. Restore the data directory, or start this node anew under " +
          "another name",
      );
    }
    this.#changes = [];
    this.#appliedIndex = appliedIndex;
    this.setCommit(appliedIndex);
  }

  setHardState(hardState: HardState): void {
    assert(hardState.term >= this.#hardState.term, "the term of a group never decreases");
    this.#hardState = hardState;
  }

  /** Raises the commit index. It never decreases, and never exceeds the last index. */
  setCommit(commit: number): void {
    const { term, vote } = this.#hardState;
    const raised = Math.min(commit, this.#lastIndex);
    if (raised > this.#hardState.commit) this.#hardState = { term, vote, commit: raised };
  }

  /** Appends entries, replacing any existing entries from their first index on. */
  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    assert(first.index <= this.#lastIndex + 1, "entries are appended without a gap");
    assert(first.index > this.#compacted.index, "entries are appended above the compacted index");
    if (first.index <= this.#lastIndex) this.#truncateFrom(first.index);
    for (const entry of entries) {
      this.#lastIndex++;
      assert(entry.index === this.#lastIndex, "appended entries are consecutive");
      this.#addTerm(entry);
      this.#cache.push(entry);
      this.#appendedBytes += entry.data.length;
      this.unflushedSavings += this.#appendedLengths.next(entry) - entry.data.length;
    }
  }

  /**
   * Records the disk location of entries, once they are durable.
   * @param generation this log's generation when they were appended; entries replaced since then
   *   are skipped
   */
  recordLocation(durable: DurableEntryRange, generation: number): void {
    const last = Math.min(durable.lastIndex, this.#truncatedSince(generation) - 1);
    if (last < durable.firstIndex || last <= this.#compacted.index) return;
    this.#records.push(durable.location, durable.firstIndex);
    this.#durableIndex = Math.max(this.#durableIndex, last);
  }

  /** Drops durable entries up to `index` from memory while more than `bytesMax` are held. */
  release(index: number, bytesMax: number): void {
    this.#cache.shrink(Math.min(index, this.#durableIndex), bytesMax);
  }

  /** Drops the entries up to `position`. Call it once the compaction record is durable. */
  compact(position: LogPosition): void {
    if (position.index <= this.#compacted.index) return;
    if (position.index >= this.#lastIndex) {
      this.reset(position);
      return;
    }
    this.#compacted = position;
    this.#records.forgetUpTo(position.index);
    this.#cache.shrink(position.index, 0);
    const runs = this.#termRuns;
    while (runs.length > 1 && (runs[1] as LogPosition).index <= position.index + 1) runs.shift();
    this.#forgetConfigurations();
    this.#appendedBytes = this.#records.bytes;
  }

  /** Empties the log, which then continues after `position`. */
  reset(position: LogPosition): void {
    this.#truncateFrom(this.#compacted.index + 1);
    this.#compacted = position;
    this.#lastIndex = position.index;
    this.#durableIndex = position.index;
    this.#appendedBytes = 0;
    this.#termRuns = [];
    this.#records.clear();
    this.#cache.clear();
    this.#forgetConfigurations();
  }

  setConfiguration(index: number, confState: ConfState): void {
    this.#configurations = this.#configurations.filter((known) => known.index < index);
    this.#configurations.push({ index, confState });
    this.#forgetConfigurations();
  }

  /** Adds entries that recovery found on disk. Call it in the order in which they were written. */
  recover(found: DurableEntryRange): void {
    if (found.lastIndex <= this.#compacted.index) return;
    const firstIndex = Math.max(found.firstIndex, this.#compacted.index + 1);
    if (firstIndex <= this.#lastIndex) this.#truncateFrom(firstIndex);
    if (firstIndex > this.#lastIndex + 1) {
      // The entries missing before `firstIndex` were in a deleted segment, so recovery must find
      // rewritten copies of them later in the log.
      this.#records.clear();
      this.#termRuns = [];
    }
    this.#addTerm({ index: firstIndex, term: found.term });
    this.#lastIndex = found.lastIndex;
    this.#appendedBytes += found.location.bytes;
    this.recordLocation({ ...found, firstIndex }, this.#generation);
  }

  /** Records that an entry which recovery found on disk changes the membership. */
  noteChange(index: number): void {
    this.#changes.push(index);
  }

  /**
   * Returns the first index that should be in the log but that recovery did not find, or
   * `undefined` if the log is complete.
   */
  missingIndex(): number | undefined {
    if (this.#lastIndex === this.#compacted.index) return undefined;
    const oldest = this.#records.oldest;
    const isComplete = oldest !== undefined && oldest.firstIndex <= this.firstIndex();
    return isComplete ? undefined : this.firstIndex();
  }

  #truncateFrom(index: number): void {
    this.#generation++;
    this.#truncations.push({ generation: this.#generation, index });
    this.#lastIndex = index - 1;
    this.#durableIndex = Math.min(this.#durableIndex, index - 1);
    this.#changes = this.#changes.filter((change) => change < index);
    this.#cache.truncateFrom(index);
    while ((this.#termRuns.at(-1)?.index ?? 0) >= index) this.#termRuns.pop();
  }

  /**
   * Returns the lowest log index that was overwritten after the truncation number `generation`.
   * Also forgets the truncations up to that number, since later calls never pass a lower number.
   */
  #truncatedSince(generation: number): number {
    if (this.#truncations.length === 0) return Number.POSITIVE_INFINITY;
    this.#truncations = this.#truncations.filter((known) => known.generation > generation);
    return Math.min(...this.#truncations.map(({ index }) => index));
  }

  #addTerm(position: LogPosition): void {
    if (this.#termRuns.at(-1)?.term === position.term) return;
    this.#termRuns.push({ index: position.index, term: position.term });
  }

  /** Keeps the newest membership at or below the compacted index, and all above it. */
  #forgetConfigurations(): void {
    const known = this.#configurations;
    while (known.length > 1 && (known[1] as StoredConfState).index <= this.#compacted.index) {
      known.shift();
    }
  }

  /** Reads the entries from `index` up to, but excluding, `hi` that one record on disk holds. */
  #readFrom(index: number, hi: number): readonly Entry[] {
    const found = assertPresent(this.#records.find(index), "an entry on disk has a place");
    const end = Math.min(hi, found.end);
    const run = this.#read(found.record);
    const entries = run.filter((entry) => entry.index >= index && entry.index < end);
    assert(entries[0]?.index === index, "a record holds the entries it is indexed for");
    return entries;
  }
}
