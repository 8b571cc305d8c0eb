import { copyBytes } from "#base/copy-bytes";
import { POOLED_BYTES_MAX } from "#base/pooled-bytes";
import { decode, encodeToSharedChunk } from "#base/wire-codec";
import { type InvocationId, isNotificationType, type JournalEntry } from "#core/model/index";
import { journalChunkCodec } from "#core/records/row-codec";
import {
  type JournalIndex,
  type LoadedJournal,
  type NotificationKey,
  type NotificationOutcome,
  readNotificationHead,
} from "#core/state-machine/index";
import type { KeyValueReader, WriteBatch } from "#engine";
import { type CacheBudget, GenerationalCache } from "../cache/generational-cache.ts";
import { CacheMissSignal } from "../cache/miss.ts";
import { type InFlightLoad, LoadDeduplicator } from "../cache/shared-loads.ts";
import { type CachedUnit, WriteBehindCache } from "../cache/write-behind-cache.ts";
import {
  invocationKey,
  keyAfter,
  numberedInvocationKey,
  numberOfInvocationKey,
  prefixEnd,
} from "../keys.ts";
import { journalEntriesInRow } from "../rows/ended-rows.ts";
import type { RowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";

const JOURNAL_WEIGHT = 400;
const NOTIFICATION_WEIGHT = 100;
const ENTRY_WEIGHT = 160;
/**
 * Fixed cache weight of a journal's written entries. They keep the `Journal` object alive, and hold
 * a copy of the first entry.
 */
const EARLIER_WEIGHT = JOURNAL_WEIGHT + 400;
const PAGE_ROWS = 256;
/** Maximum of entries in one stored row. It bounds the row's size if entries are small. */
const CHUNK_ENTRIES_MAX = 256;
/** A stored row of a journal ends once its entries' bodies reach this many bytes. */
const CHUNK_BYTES_MAX = 64 * 1024;
/** Maximum of body bytes of a journal that is stored in the row of its ended invocation. */
const SHORT_BYTES_MAX = 2 * 1024;
/**
 * Up to this many rows are deleted one by one, since a range deletion slows all readers until
 * compaction.
 */
const REMOVED_ONE_BY_ONE_MAX = 16;
/**
 * An uncached journal of up to this many entries is deleted row by row, although most of those rows
 * do not exist.
 */
const POSSIBLE_ROWS_MAX = 8;

/**
 * The empty map that all journals without notifications share, which are most. It must not be
 * modified.
 */
const NO_NOTIFICATIONS = new Map<NotificationKey, NotificationOutcome>();

/** The cached state of a journal that appending needs. */
interface Journal extends CachedUnit {
  readonly name: InvocationId;
  notifications: Map<NotificationKey, NotificationOutcome>;
  /** Index of the first entry of each row that the engine holds, or that is being written. */
  readonly rows: number[];
  /** The last entries: all unwritten ones, and perhaps some that are written. */
  recent: JournalEntry[];
  /** Index of the first entry in `recent`. */
  recentFrom: number;
  /** Entries below this index are in the engine, or in the batch that is being written. */
  writtenLength: number;
  /** True if the journal is stored in its invocation's row, not in the journal table. */
  isInside: boolean;
  /** The journal may leave memory as soon as it is written. */
  isReleased: boolean;
}

interface EarlierEntries {
  readonly journal: Journal;
  readonly entries: JournalEntry[];
  weight: number;
}

/**
 * The cached table of journals.
 *
 * Appending needs only a journal's notifications and unwritten entries. Written entries are cached
 * separately and may be evicted first, since an attempt reads them only once, when it starts. The
 * entries appended between two flushes are written as one row (a run), so a short journal costs one
 * row.
 */
export class JournalTable {
  readonly #prefix: Uint8Array;
  readonly #invocationPrefix: Uint8Array;
  readonly #reader: KeyValueReader;
  readonly #undo: UndoLog;
  readonly #assert: RowAssertion;
  readonly #hasInputAlone: (id: InvocationId) => boolean;
  readonly #cache: WriteBehindCache<Journal>;
  readonly #earlier: GenerationalCache<EarlierEntries>;
  /**
   * Journals removed since the last flush, each with the first entry indexes of the rows that the
   * engine may hold.
   */
  #deleted = new Map<InvocationId, readonly number[]>();
  /** Journals that the write in flight removes. */
  #deleting: ReadonlyMap<InvocationId, unknown> = new Map();
  /** Journals that are being read. */
  readonly #loads = new LoadDeduplicator();

  constructor(
    prefixes: Readonly<Record<"journal" | "invocation", Uint8Array>>,
    options: JournalTableOptions,
  ) {
    const { reader, undo, assert, budget, entriesBudget } = options;
    this.#prefix = prefixes.journal;
    this.#invocationPrefix = prefixes.invocation;
    this.#reader = reader;
    this.#undo = undo;
    this.#assert = assert;
    this.#hasInputAlone = options.hasInputAlone;
    this.#cache = new WriteBehindCache(budget, assert);
    this.#earlier = new GenerationalCache(entriesBudget, ({ weight }) => weight);
  }

  trim(): void {
    this.#cache.trim();
    this.#earlier.trim();
  }

  get dirtyCount(): number {
    return this.#cache.dirtyCount + this.#deleted.size;
  }

  // Returns a lookup for a journal's notifications and entries. Throws `CacheMissSignal` if the
  // journal is not in memory.

  index(id: InvocationId): JournalIndex {
    const journal = this.#loaded(id);
    const { notifications } = journal;
    return { notifications, entry: (index) => this.#entry(journal, index) };
  }

  view(id: InvocationId): LoadedJournal {
    const journal = this.#loaded(id);
    const { notifications, recent, recentFrom } = journal;
    if (recentFrom === 0) return { entries: recent, notifications };
    return { entries: [...this.#entriesBefore(journal), ...recent], notifications };
  }

  #entry(journal: Journal, index: number): JournalEntry | undefined {
    const { recent, recentFrom } = journal;
    return index < recentFrom ? this.#entriesBefore(journal)[index] : recent[index - recentFrom];
  }

  /** True if all entries are in memory. */
  isLoaded(id: InvocationId): boolean {
    const journal = this.#cache.get(id);
    if (journal === undefined) return false;
    return journal.recentFrom === 0 || this.#earlierOf(journal) !== undefined;
  }

  create(id: InvocationId): void {
    const present = this.#cache.get(id);
    const isNew = present === undefined || lengthOf(present) === 0;
    this.#assert(isNew, "a journal is created where there is none", id);
    this.#loads.overtake(id);
    if (present !== undefined) present.isRemoved = true;
    const journal = this.#cache.add(emptyJournal(id));
    this.#undo.push(() => {
      journal.isRemoved = true;
      this.#cache.delete(id);
    });
  }

  append(id: InvocationId, index: number, entry: JournalEntry): void {
    const journal = this.#loaded(id);
    this.#assert(lengthOf(journal) === index, "a journal grows at its end", id);
    const { recent } = journal;
    recent.push(entry);
    const key = indexEntry(journal, entry);
    if (key !== undefined) this.#cache.grow(journal, NOTIFICATION_WEIGHT);
    this.#cache.markDirty(journal);
    journal.isReleased = false;
    this.#undo.push(() => {
      recent.pop();
      if (key === undefined) return;
      journal.notifications.delete(key);
      this.#cache.grow(journal, -NOTIFICATION_WEIGHT);
    });
  }

  /**
   * Removes a journal. Rows that are not loaded are removed without being read.
   * @param length the number of entries in the journal
   */
  delete(id: InvocationId, length: number): void {
    const journal = this.#cache.get(id);
    this.#loads.overtake(id);
    this.#cache.delete(id);
    if (journal !== undefined) journal.isRemoved = true;
    const rows = journal?.rows ?? possibleRows(length);
    const mayBeStored = rows.length > 0 || journal?.isInside === true;
    const isNoted = mayBeStored && !this.#deleted.has(id);
    if (isNoted) this.#deleted.set(id, rows);
    this.#undo.push(() => {
      if (journal !== undefined) {
        journal.isRemoved = false;
        this.#cache.add(journal);
      }
      if (isNoted) this.#deleted.delete(id);
    });
  }

  /** Evicts a journal as soon as it is written, for example because its invocation has ended. */
  release(id: InvocationId): void {
    const journal = this.#cache.get(id);
    if (journal !== undefined) journal.isReleased = true;
  }

  // --- reading --------------------------------------------------------------------------------

  #loaded(id: InvocationId): Journal {
    return this.#cache.get(id) ?? this.#miss(id);
  }

  #earlierOf(journal: Journal): EarlierEntries | undefined {
    const earlier = this.#earlier.get(journal.name);
    return earlier?.journal === journal ? earlier : undefined;
  }

  #entriesBefore(journal: Journal): readonly JournalEntry[] {
    return this.#earlierOf(journal)?.entries ?? this.#miss(journal.name);
  }

  #miss(id: InvocationId): never {
    throw new CacheMissSignal({
      load: () => this.#loads.share(id, (load) => this.#load(id, load)),
    });
  }

  /**
   * Loads a journal. During the load, an uncached journal can only be removed or recreated, and
   * either marks the load as stale.
   */
  async #load(id: InvocationId, load: InFlightLoad): Promise<void> {
    if (this.isLoaded(id)) return;
    const present = this.#cache.get(id);
    if (present === undefined && (this.#deleted.has(id) || this.#deleting.has(id))) {
      this.#cache.add(emptyJournal(id));
      return;
    }
    const read = () => this.#loadStored(id, { load, present });
    await (present === undefined ? read() : this.#cache.read(present, read));
  }

  async #loadStored(
    id: InvocationId,
    { load, present }: { readonly load: InFlightLoad; readonly present: Journal | undefined },
  ): Promise<void> {
    const stored = await this.#readStored(id);
    if (load.isOvertaken) return;
    this.#assert(stored.isWhole, "a journal is stored without gaps", id);
    const journal = present ?? this.#cache.add(storedJournal(id, stored));
    // Entries that were written during the read are still in `recent`, so leave them out here.
    this.#keepEarlier(this.#startEarlier(journal), stored.entries.slice(0, journal.recentFrom));
  }

  async #readStored(id: InvocationId): Promise<StoredJournal> {
    // Invocations that have not started have only their input in the journal. Read that by a point
    // lookup, which is much cheaper than a scan.
    if (this.#hasInputAlone(id)) {
      const row = await this.#reader.get(numberedInvocationKey(this.#prefix, id, 0));
      const entries = row === undefined ? [] : decode(journalChunkCodec, row).entries;
      if (entries.length === 1) return { entries, rows: [0], isWhole: true };
    }
    const start = invocationKey(this.#prefix, id);
    const end = prefixEnd(start);
    const entries: JournalEntry[] = [];
    const rows: number[] = [];
    let isWhole = true;
    for (let from = start; ; ) {
      const page = await this.#reader.scan({ start: from, end }, { limit: PAGE_ROWS });
      for (const { key, value } of page) {
        const first = numberOfInvocationKey(key);
        isWhole &&= first === entries.length;
        noteRow(rows, first);
        for (const entry of decode(journalChunkCodec, value).entries) entries.push(entry);
      }
      const last = page.at(-1);
      if (last === undefined || page.length < PAGE_ROWS) break;
      from = keyAfter(last.key);
    }
    if (entries.length > 0) return { entries, rows, isWhole };
    const row = await this.#reader.get(invocationKey(this.#invocationPrefix, id));
    return { entries: row === undefined ? [] : journalEntriesInRow(row), rows, isWhole };
  }

  #startEarlier(journal: Journal): EarlierEntries {
    const earlier = { journal, entries: [], weight: EARLIER_WEIGHT };
    this.#earlier.set(journal.name, earlier);
    return earlier;
  }

  #keepEarlier(earlier: EarlierEntries, entries: readonly JournalEntry[]): void {
    let weight = 0;
    for (const entry of entries) {
      earlier.entries.push(entry);
      weight += ENTRY_WEIGHT + entry.body.length;
    }
    earlier.weight += weight;
    this.#earlier.grow(weight);
  }

  // --- writing --------------------------------------------------------------------------------

  /**
   * Hands over a short journal that is entirely unwritten, for the caller to write in the
   * invocation's row.
   */
  takeShort(id: InvocationId): readonly JournalEntry[] | undefined {
    const journal = this.#cache.get(id);
    if (journal === undefined || !journal.isDirty || journal.writtenLength > 0) return undefined;
    const { recent } = journal;
    let bytes = 0;
    for (const { body } of recent) bytes += body.length;
    if (bytes > SHORT_BYTES_MAX || recent.length > CHUNK_ENTRIES_MAX) return undefined;
    journal.writtenLength = recent.length;
    journal.isInside = true;
    return recent;
  }

  collect(batch: WriteBatch): void {
    for (const [id, rows] of this.#deleted) {
      const start = invocationKey(this.#prefix, id);
      if (rows.length > REMOVED_ONE_BY_ONE_MAX) batch.deleteRange(start, prefixEnd(start));
      else for (const first of rows) batch.delete(numberedInvocationKey(this.#prefix, id, first));
    }
    this.#deleting = this.#deleted;
    this.#deleted = new Map();
    for (const journal of this.#cache.collect()) this.#collectJournal(batch, journal);
  }

  #collectJournal(batch: WriteBatch, journal: Journal): void {
    const { recent, recentFrom } = journal;
    while (journal.writtenLength < lengthOf(journal)) {
      const first = journal.writtenLength - recentFrom;
      let end = first;
      let bytes = 0;
      while (end < recent.length && end - first < CHUNK_ENTRIES_MAX && bytes < CHUNK_BYTES_MAX) {
        bytes += (recent[end] as JournalEntry).body.length;
        end++;
      }
      const chunk = { entries: recent.slice(first, end) };
      const key = numberedInvocationKey(this.#prefix, journal.name, journal.writtenLength);
      batch.put(key, encodeToSharedChunk(journalChunkCodec, chunk));
      noteRow(journal.rows, journal.writtenLength);
      journal.writtenLength = end + recentFrom;
    }
  }

  flushed(): void {
    this.#deleting = new Map();
    for (const journal of this.#cache.flushed()) {
      if (journal.isRemoved || journal.readCount > 0) continue;
      if (journal.isReleased && !journal.isDirty) {
        this.#cache.delete(journal.name);
        this.#earlier.delete(journal.name);
      } else this.#moveWritten(journal);
    }
  }

  /** Moves written entries to `#earlier`, from which they can be evicted before their journal. */
  #moveWritten(journal: Journal): void {
    const { recent, recentFrom, writtenLength } = journal;
    const written = recent.slice(0, writtenLength - recentFrom);
    if (recentFrom === 0 && written[0] !== undefined) written[0] = withOwnMemory(written[0]);
    const earlier = recentFrom === 0 ? this.#startEarlier(journal) : this.#earlierOf(journal);
    if (earlier !== undefined) this.#keepEarlier(earlier, written);
    journal.recent = recent.slice(written.length);
    journal.recentFrom = writtenLength;
  }
}

interface StoredJournal {
  readonly entries: readonly JournalEntry[];
  readonly rows: readonly number[];
  /** False if there is a gap between rows. */
  readonly isWhole: boolean;
}

/**
 * Copies a small input, since it shares a buffer with other data that the cache must not keep
 * alive.
 */
function withOwnMemory(entry: JournalEntry): JournalEntry {
  const { body } = entry;
  const isShared = body.length <= POOLED_BYTES_MAX;
  return isShared ? { ...entry, body: copyBytes(body, 0, body.length) } : entry;
}

function emptyJournal(id: InvocationId): Journal {
  return {
    // The flags are written out, since spreading `NEW_CACHED_UNIT_FLAGS` here would slow down every
    // invocation.
    isDirty: false,
    isWriting: false,
    isRemoved: false,
    readCount: 0,
    name: id,
    weight: JOURNAL_WEIGHT,
    notifications: NO_NOTIFICATIONS,
    rows: [],
    recent: [],
    recentFrom: 0,
    writtenLength: 0,
    isInside: false,
    isReleased: false,
  };
}

function storedJournal(id: InvocationId, { entries, rows }: StoredJournal): Journal {
  const { length } = entries;
  const journal = {
    ...emptyJournal(id),
    rows: [...rows],
    recentFrom: length,
    writtenLength: length,
    isInside: length > 0 && rows.length === 0,
  };
  for (const entry of entries) indexEntry(journal, entry);
  journal.weight += journal.notifications.size * NOTIFICATION_WEIGHT;
  return journal;
}

function lengthOf({ recent, recentFrom }: Journal): number {
  return recentFrom + recent.length;
}

/** Indexes a notification; returns its key if it is the first of its id. */
function indexEntry(journal: Journal, { type, body }: JournalEntry): NotificationKey | undefined {
  if (!isNotificationType(type)) return undefined;
  const { key, outcome } = readNotificationHead(body);
  if (journal.notifications.has(key)) return undefined;
  if (journal.notifications === NO_NOTIFICATIONS) journal.notifications = new Map();
  journal.notifications.set(key, outcome);
  return key;
}

/**
 * Records a row's first index, unless there are so many rows that they will be deleted as a range.
 */
function noteRow(rows: number[], first: number): void {
  if (rows.length <= REMOVED_ONE_BY_ONE_MAX) rows.push(first);
}

/**
 * Returns the rows that an uncached journal may have, since any entry may be the first of a row.
 */
function possibleRows(length: number): readonly number[] {
  const count = length <= POSSIBLE_ROWS_MAX ? length : REMOVED_ONE_BY_ONE_MAX + 1;
  return Array.from({ length: count }, (_, index) => index);
}

export interface JournalTableOptions {
  readonly reader: KeyValueReader;
  readonly undo: UndoLog;
  readonly assert: RowAssertion;
  /** True if the status of an invocation is in memory, and says that its journal has one entry. */
  readonly hasInputAlone: (id: InvocationId) => boolean;
  /** The budget for the journal state that appending needs. */
  readonly budget: CacheBudget;
  /** The budget for entries that are already written. */
  readonly entriesBudget: CacheBudget;
}
