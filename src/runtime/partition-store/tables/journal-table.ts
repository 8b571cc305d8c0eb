import { ByteWriter } from "#base/byte-writer";
import { compactBytes } from "#base/copy-bytes";
import { encodeToSharedChunk } from "#base/wire-codec";
import type { InvocationId, JournalEntry, JournalSize } from "#core/model/index";
import { journalChunkCodec } from "#core/records/row-codec";
import {
  type JournalIndex,
  type JournalQuery,
  JournalSelection,
  type LoadedJournal,
} from "#core/state-machine/index";
import type { KeyValueReader, WriteBatch } from "#engine";
import { type CacheBudget, GenerationalCache } from "../cache/generational-cache.ts";
import { CacheMissSignal } from "../cache/miss.ts";
import { type InFlightLoad, LoadDeduplicator } from "../cache/shared-loads.ts";
import { WriteBehindCache } from "../cache/write-behind-cache.ts";
import { invocationKey, numberedInvocationKey, prefixEnd } from "../keys.ts";
import { StoredJournals } from "../reads/journal-pages.ts";
import {
  addStoredEntries,
  type CachedJournal,
  cachedJournalLength,
  emptyCachedJournal,
  indexNotification,
  JOURNAL_WEIGHT,
  NOTIFICATION_WEIGHT,
  noteJournalRow,
  possibleJournalRows,
  REMOVED_ONE_BY_ONE_MAX,
} from "./cached-journal.ts";
import type { RowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";

/** V8 takes this much for an entry and its typed array, without the body. */
const ENTRY_WEIGHT = 300;
/**
 * Fixed overhead that the cache charges for a journal's list of written entries. The list keeps the
 * `CachedJournal` object alive, and holds a copy of the first entry.
 */
const EARLIER_WEIGHT = JOURNAL_WEIGHT + 400;
/** A stored entry has at most this many bytes besides its body. */
const ENTRY_HEAD_BYTES = 32;
/** Maximum of entries in one stored row. It bounds the row's size if entries are small. */
const CHUNK_ENTRIES_MAX = 256;
/** A stored row of a journal ends once its entries' bodies reach this many bytes. */
const CHUNK_BYTES_MAX = 64 * 1024;
/** Maximum of body bytes of a journal that is stored in the row of its ended invocation. */
const SHORT_BYTES_MAX = 2 * 1024;

interface EarlierEntries {
  readonly journal: CachedJournal;
  readonly entries: JournalEntry[];
  weight: number;
}

/** The part of a query's result that was read from the engine. */
interface StoredSelection {
  readonly journal: CachedJournal;
  readonly selection: JournalSelection;
}

/** The size of a journal that is too long to be held in memory. */
export interface LongJournalInfo {
  /** The stored size of all entries' bodies. */
  readonly bytes: number;
  readonly lastEntryAtMs: number | undefined;
}

/**
 * The cached table of journals.
 *
 * Appending needs only a journal's notifications and unwritten entries. Written entries are cached
 * separately and may be evicted first, since an attempt reads them only once, when it starts. The
 * entries appended between two flushes are written as one row (a run), so a short journal costs one
 * row.
 *
 * The written entries of a long journal, one with more bytes than a piece, are not cached. Attempts
 * read them with `pieces`, and others with `select`. Only `view` loads them all.
 */
export class JournalTable {
  readonly #prefix: Uint8Array;
  readonly #stored: StoredJournals;
  readonly #pieceBytes: number;
  readonly #undo: UndoLog;
  readonly #assert: RowAssertion;
  readonly #sizeOf: (id: InvocationId) => JournalSize | undefined;
  readonly #cache: WriteBehindCache<CachedJournal>;
  readonly #earlier: GenerationalCache<EarlierEntries>;
  readonly #selections: GenerationalCache<StoredSelection>;
  /**
   * Journals removed since the last flush, each with the first entry indexes of the rows that the
   * engine may hold.
   */
  #deleted = new Map<InvocationId, readonly number[]>();
  /** Journals that the write in flight removes. */
  #deleting: ReadonlyMap<InvocationId, unknown> = new Map();
  /** Journals inside rows of invocations that the next flush writes again. */
  readonly #keptInside = new Map<InvocationId, readonly JournalEntry[]>();
  /** Journals that are being read. */
  readonly #loads = new LoadDeduplicator();

  constructor(
    prefixes: Readonly<Record<"journal" | "invocation", Uint8Array>>,
    options: JournalTableOptions,
  ) {
    const { reader, undo, assert, budget, entriesBudget } = options;
    this.#prefix = prefixes.journal;
    this.#stored = new StoredJournals(reader, prefixes);
    this.#pieceBytes = options.pieceBytes;
    this.#undo = undo;
    this.#assert = assert;
    this.#sizeOf = options.sizeOf;
    this.#cache = new WriteBehindCache(budget, assert);
    this.#earlier = new GenerationalCache(entriesBudget, ({ weight }) => weight);
    this.#selections = new GenerationalCache(
      entriesBudget,
      ({ journal, selection }) =>
        journal.weight + selection.entries.length * ENTRY_WEIGHT + selection.bytes,
    );
  }

  trim(): void {
    this.#cache.trim();
    this.#earlier.trim();
    this.#selections.trim();
  }

  get dirtyCount(): number {
    return this.#cache.dirtyCount + this.#deleted.size;
  }

  // These reads throw `CacheMissSignal` if the rows that they need are not in memory.

  index(id: InvocationId): JournalIndex {
    const journal = this.#loaded(id);
    const { notifications } = journal;
    return { notifications, entry: (index) => this.#entry(journal, index) };
  }

  view(id: InvocationId): LoadedJournal {
    const journal = this.#cache.get(id) ?? this.#miss(id, (load) => this.#load(id, load, "all"));
    const { notifications, recent, recentFrom } = journal;
    if (recentFrom === 0) return { entries: recent, notifications };
    return { entries: [...this.#entriesBefore(journal), ...recent], notifications };
  }

  #entry(journal: CachedJournal, index: number): JournalEntry | undefined {
    const { name, recent, recentFrom } = journal;
    if (index >= recentFrom) return recent[index - recentFrom];
    return this.select(name, { from: index, end: index + 1 })[0];
  }

  select(id: InvocationId, query: JournalQuery): readonly JournalEntry[] {
    const journal = this.#loaded(id);
    const { recent, recentFrom } = journal;
    let selection = new JournalSelection(query);
    if (selection.needsBelow(recentFrom)) {
      if (!this.#isLong(journal) || this.#earlierOf(journal) !== undefined) {
        selection.add(this.#entriesBefore(journal), 0);
      } else selection = this.#storedSelection(journal, query);
    }
    selection.add(recent, recentFrom);
    return selection.entries;
  }

  /** Returns the size of a journal if it is long, and otherwise undefined. */
  longInfo(id: InvocationId): LongJournalInfo | undefined {
    const journal = this.#loaded(id);
    if (!this.#isLong(journal)) return undefined;
    const { bytes, recent, earlierAtMs } = journal;
    return { bytes, lastEntryAtMs: recent.at(-1)?.appendedAtMs ?? earlierAtMs };
  }

  /**
   * Yields the first `length` entries of a journal in pieces, without caching them. A piece ends
   * with the entry that fills it. The caller must check that the journal was not replaced
   * meanwhile.
   */
  async *pieces(id: InvocationId, length: number): AsyncGenerator<readonly JournalEntry[]> {
    const startPiece = (from: number) =>
      new JournalSelection({ from, end: length, bytesMax: this.#pieceBytes });
    let piece = startPiece(0);
    while (piece.next < length) {
      const { next } = piece;
      const journal = this.#cache.get(id);
      const rows =
        journal !== undefined && next >= journal.recentFrom
          ? [{ first: journal.recentFrom, entries: journal.recent.slice() }]
          : this.#stored.rows(id, next);
      for await (const { first, entries } of rows) {
        if (first > piece.next) break;
        for (piece.add(entries, first); !piece.needsBelow(length); piece.add(entries, first)) {
          yield piece.entries;
          if (piece.next === length) return;
          piece = startPiece(piece.next);
        }
      }
      if (piece.next === next) throw new Error(`The journal of ${id} has no entry ${next}`);
    }
  }

  /** True if all entries are in memory. */
  isLoaded(id: InvocationId): boolean {
    const journal = this.#cache.get(id);
    if (journal === undefined) return false;
    return journal.recentFrom === 0 || this.#earlierOf(journal) !== undefined;
  }

  create(id: InvocationId): void {
    const present = this.#cache.get(id);
    const isNew = present === undefined || cachedJournalLength(present) === 0;
    this.#assert(isNew, "a journal is created where there is none", id);
    this.#loads.overtake(id);
    if (present !== undefined) present.isRemoved = true;
    const journal = this.#cache.add(emptyCachedJournal(id));
    this.#undo.push(() => {
      journal.isRemoved = true;
      this.#cache.delete(id);
    });
  }

  append(id: InvocationId, index: number, entry: JournalEntry): void {
    const journal = this.#loaded(id);
    this.#assert(cachedJournalLength(journal) === index, "a journal grows at its end", id);
    const { recent } = journal;
    recent.push(entry);
    journal.bytes += entry.body.length;
    const key = indexNotification(journal, entry);
    if (key !== undefined) this.#cache.grow(journal, NOTIFICATION_WEIGHT);
    this.#cache.markDirty(journal);
    journal.isReleased = false;
    this.#undo.push(() => {
      recent.pop();
      journal.bytes -= entry.body.length;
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
    const rows = journal?.rows ?? possibleJournalRows(length);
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

  #loaded(id: InvocationId): CachedJournal {
    return this.#cache.get(id) ?? this.#miss(id, (load) => this.#load(id, load, "if-short"));
  }

  /** A journal with only its input is never long, since one entry cannot be split into pieces. */
  #isLong(journal: CachedJournal): boolean {
    return (
      journal.bytes > this.#pieceBytes && cachedJournalLength(journal) > 1 && !journal.isInside
    );
  }

  #earlierOf(journal: CachedJournal): EarlierEntries | undefined {
    const earlier = this.#earlier.get(journal.name);
    return earlier?.journal === journal ? earlier : undefined;
  }

  #entriesBefore(journal: CachedJournal): readonly JournalEntry[] {
    return (
      this.#earlierOf(journal)?.entries ??
      this.#miss(`${journal.name} all`, async () => {
        const selection = new JournalSelection({});
        await this.#readInto(selection, journal, () => {
          this.#keepEarlier(this.#startEarlier(journal), selection.entries);
        });
      })
    );
  }

  /**
   * Returns the result of a journal query over the entries that precede the in-memory `recent`
   * ones, as a copy of the cached result. Throws `CacheMissSignal` if they must be read first.
   */
  #storedSelection(journal: CachedJournal, query: JournalQuery): JournalSelection {
    const key = [journal.name, query.from, query.end, query.bytesMax, query.filter?.name].join(" ");
    const known = this.#selections.get(key);
    const begun = known?.journal === journal ? known.selection : undefined;
    const selection = new JournalSelection(query, begun);
    if (!selection.needsBelow(journal.recentFrom)) return selection;
    return this.#miss(key, () =>
      this.#readInto(selection, journal, () => this.#selections.set(key, { journal, selection })),
    );
  }

  #miss(name: string, read: (load: InFlightLoad) => Promise<void>): never {
    throw new CacheMissSignal({ load: () => this.#loads.share(name, read) });
  }

  /**
   * Loads a journal into the cache: always its notifications, and with `if-short` its entries only
   * if the journal is short. Removing or recreating the journal meanwhile, the only possible
   * changes, marks the load as stale.
   */
  async #load(id: InvocationId, load: InFlightLoad, keeps: "all" | "if-short"): Promise<void> {
    if (this.#cache.get(id) !== undefined) return;
    const journal = emptyCachedJournal(id);
    if (this.#deleted.has(id) || this.#deleting.has(id)) {
      this.#cache.add(journal);
      return;
    }
    const rows = (await this.#stored.fewRows(id, this.#sizeOf(id))) ?? this.#stored.rows(id);
    let kept: JournalEntry[] = [];
    for await (const { first, entries } of rows) {
      if (load.isOvertaken) return;
      this.#assert(first === journal.recentFrom, "a journal is stored without gaps", id);
      noteJournalRow(journal, first);
      addStoredEntries(journal, entries);
      if (keeps === "if-short" && this.#isLong(journal)) kept = [];
      else kept.push(...entries);
    }
    if (journal.recentFrom === 0) {
      kept = [...(await this.#stored.inInvocationRow(id))];
      addStoredEntries(journal, kept);
      journal.isInside = kept.length > 0;
    }
    if (load.isOvertaken) return;
    this.#cache.add(journal);
    if (kept.length === journal.recentFrom) this.#keepEarlier(this.#startEarlier(journal), kept);
  }

  /**
   * Reads the journal entries that are only in the engine into a query's result (`selection`), and
   * then calls `keep`. Does nothing if the journal has left the cache. No entry leaves `recent`
   * during the read.
   */
  async #readInto(
    selection: JournalSelection,
    journal: CachedJournal,
    keep: () => void,
  ): Promise<void> {
    const { name: id, recentFrom } = journal;
    if (this.#cache.get(id) !== journal) return;
    await this.#cache.read(journal, async () => {
      const rows = journal.isInside
        ? [{ first: 0, entries: await this.#stored.inInvocationRow(id) }]
        : this.#stored.rows(id, selection.next);
      for await (const { first, entries } of rows) {
        if (first > selection.next) break;
        // Entries that were written during the read are still in `recent`, so leave them out here.
        selection.add(entries.slice(0, recentFrom - first), first, withCompactBody);
        if (!selection.needsBelow(recentFrom)) break;
      }
      if (journal.isRemoved) return;
      this.#assert(!selection.needsBelow(recentFrom), "a journal is stored without gaps", id);
      keep();
    });
  }

  #startEarlier(journal: CachedJournal): EarlierEntries {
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
   * Call this before an ended invocation's row changes, since the row may hold its journal. It
   * throws `CacheMissSignal` if it has to read the journal first.
   */
  keepInside(id: InvocationId, length: number): void {
    if (length === 0 || length > CHUNK_ENTRIES_MAX || !this.#loaded(id).isInside) return;
    this.#keptInside.set(id, this.view(id).entries);
  }

  /**
   * Hands over a short journal that is entirely unwritten, or that `keepInside` has kept, for the
   * caller to write in the invocation's row.
   * @param mayMove whether the node's format lets a journal move there. One that is there stays,
   *   since a snapshot can arrive before the node learns of the format
   */
  takeShort(id: InvocationId, mayMove: boolean): readonly JournalEntry[] | undefined {
    if (this.#keptInside.has(id) && !this.#deleted.has(id)) return this.#keptInside.get(id);
    if (!mayMove) return undefined;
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
    this.#keptInside.clear();
    for (const [id, rows] of this.#deleted) {
      this.#earlier.delete(id);
      const start = invocationKey(this.#prefix, id);
      if (rows.length > REMOVED_ONE_BY_ONE_MAX) batch.deleteRange(start, prefixEnd(start));
      else for (const first of rows) batch.delete(numberedInvocationKey(this.#prefix, id, first));
    }
    this.#deleting = this.#deleted;
    this.#deleted = new Map();
    for (const journal of this.#cache.collect()) this.#collectJournal(batch, journal);
  }

  #collectJournal(batch: WriteBatch, journal: CachedJournal): void {
    const { recent, recentFrom } = journal;
    while (journal.writtenLength < cachedJournalLength(journal)) {
      const first = journal.writtenLength - recentFrom;
      let end = first;
      let bytes = 0;
      while (end < recent.length && end - first < CHUNK_ENTRIES_MAX && bytes < CHUNK_BYTES_MAX) {
        bytes += (recent[end] as JournalEntry).body.length;
        end++;
      }
      const key = numberedInvocationKey(this.#prefix, journal.name, journal.writtenLength);
      batch.put(key, encodeRow(batch, recent.slice(first, end), bytes));
      noteJournalRow(journal, journal.writtenLength);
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

  /**
   * Moves a journal's written entries to the separate cache `#earlier`, so that they can be evicted
   * while the journal stays cached.
   */
  #moveWritten(journal: CachedJournal): void {
    const { recent, recentFrom, writtenLength } = journal;
    const written = recent.slice(0, writtenLength - recentFrom);
    if (this.#isLong(journal)) this.#earlier.delete(journal.name);
    else {
      const earlier = recentFrom === 0 ? this.#startEarlier(journal) : this.#earlierOf(journal);
      if (earlier !== undefined) this.#keepEarlier(earlier, written.map(withCompactBody));
    }
    journal.earlierAtMs = written.at(-1)?.appendedAtMs ?? journal.earlierAtMs;
    journal.recent = recent.slice(written.length);
    journal.recentFrom = writtenLength;
  }
}

function encodeRow(batch: WriteBatch, entries: readonly JournalEntry[], bodyBytes: number) {
  if (bodyBytes <= SHORT_BYTES_MAX) return encodeToSharedChunk(journalChunkCodec, { entries });
  const writer = new ByteWriter(batch.allocate(bodyBytes + entries.length * ENTRY_HEAD_BYTES));
  journalChunkCodec.write(writer, { entries });
  return writer.written;
}

function withCompactBody({ type, body, appendedAtMs }: JournalEntry): JournalEntry {
  return { type, body: compactBytes(body), appendedAtMs };
}

export interface JournalTableOptions {
  readonly reader: KeyValueReader;
  readonly undo: UndoLog;
  readonly assert: RowAssertion;
  /** Returns the size of a started invocation's journal, if its status is in memory. */
  readonly sizeOf: (id: InvocationId) => JournalSize | undefined;
  /** The cache budget for the data needed to append to journals, such as their notifications. */
  readonly budget: CacheBudget;
  /** The budget for entries that are already written. */
  readonly entriesBudget: CacheBudget;
  /** A journal with more bytes is long, and is read in pieces of this size. */
  readonly pieceBytes: number;
}
