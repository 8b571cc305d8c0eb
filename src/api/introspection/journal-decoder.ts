import {
  entryTypeName,
  invocationIdFromBytes,
  type JournalEntry,
  partitionKeyOf,
} from "#core/model/index";
import { decodeJournalRun, type StoredJournalRun } from "#runtime/partition/stored-runs";
import type { CallTargets } from "./call-targets.ts";
import { isCallOrSendType } from "./journal-entry-json.ts";
import { sqlError } from "./query-error.ts";
import { JsonWriter } from "./results/json-writer.ts";

/**
 * Data that all entries of a journal share. The id and the partition key are computed when a column
 * needs them.
 */
class Journal {
  readonly #idBytes: Uint8Array;
  readonly scope: string | undefined;
  readonly callTargets: CallTargets;
  readonly writer: JsonWriter;
  #id: ReturnType<typeof invocationIdFromBytes> | undefined;
  #partitionKey: bigint | undefined;

  constructor({ id, scope }: StoredJournalRun, callTargets: CallTargets, writer: JsonWriter) {
    this.#idBytes = id;
    this.scope = scope;
    this.callTargets = callTargets;
    this.writer = writer;
  }

  hasId(id: Uint8Array): boolean {
    const own = this.#idBytes;
    for (let at = 0; at < own.length; at++) if (own[at] !== id[at]) return false;
    return true;
  }

  get id() {
    this.#id ??= invocationIdFromBytes(this.#idBytes);
    return this.#id;
  }

  get partitionKey(): bigint {
    this.#partitionKey ??= partitionKeyOf(this.id);
    return this.#partitionKey;
  }
}

/** A row of `sys_journal`. */
export interface JournalRow {
  readonly journal: Journal;
  readonly index: number;
  readonly entry: JournalEntry;
  /**
   * The next journal entry. If this entry is a call, the next entry holds the callee's invocation
   * id.
   */
  next: JournalEntry | undefined;
}

/** Entries that a statement needs; the decoder may leave out the others. */
export interface JournalEntryFilter {
  readonly indexMin: number;
  readonly indexMax: number;
  /** The wanted values of `entry_type`, or undefined for all types. */
  readonly types: readonly string[] | undefined;
  /**
   * If set, only this many entries at the end of a single journal are wanted, the last entry first.
   */
  readonly lastCount?: number | undefined;
}

/** Limits for one batch of decoded rows: their number, and the bytes of their entries. */
const ROWS_MAX = 2_048;
const BYTES_MAX = 512 * 1024;
const FIRST_JSON_BYTES = 4 * 1024;
/** Maximum bytes of trailing entries that are buffered until the end of the journal is known. */
const TAIL_BYTES_MAX = 256 * 1024 * 1024;

/**
 * Decodes stored journals into rows. It runs in the query process, to keep this work off the node's
 * event loop.
 */
export class JournalDecoder {
  /** Owns the buffer into which the JSON of rows is written. */
  readonly writer = new JsonWriter(FIRST_JSON_BYTES);
  #wanted: JournalEntryFilter;
  #callTargets: CallTargets = {};
  #journal: Journal | undefined;
  #rows: JournalRow[] = [];
  #bytes = 0;
  #tail: readonly StoredJournalRun[] = [];

  constructor(wanted: JournalEntryFilter) {
    this.#wanted = wanted;
  }

  /**
   * Decodes a page. The first page comes with `callTargets`. A call at the end of a page is held
   * back until the next page, which names its callee.
   */
  *decode(
    runs: readonly StoredJournalRun[],
    callTargets?: CallTargets,
  ): Iterable<readonly JournalRow[]> {
    this.#callTargets = callTargets ?? this.#callTargets;
    const { lastCount } = this.#wanted;
    if (lastCount === undefined) yield* this.#rowsOf(runs);
    else this.#keepTail(runs, lastCount);
  }

  /** Returns the remaining rows, after the last page. */
  finish(): Iterable<readonly JournalRow[]> {
    const pages = [...this.#rowsOf(this.#tail), this.#rows];
    return pages.toReversed().map((rows) => rows.toReversed());
  }

  #keepTail(runs: readonly StoredJournalRun[], lastCount: number): void {
    const last = runs.at(-1);
    if (last === undefined) return;
    const indexMin = last.first + last.count - lastCount;
    this.#wanted = { ...this.#wanted, indexMin };
    this.#tail = [...this.#tail, ...runs].filter(({ first, count }) => first + count > indexMin);
    if (this.#tail.reduce((sum, { chunk }) => sum + chunk.length, 0) <= TAIL_BYTES_MAX) return;
    const text = `the last ${lastCount} entries are too large; lower the LIMIT, or omit DESC`;
    throw sqlError("QUERY_FAILED", `Resources exhausted: ${text}`);
  }

  *#rowsOf(runs: readonly StoredJournalRun[]): Iterable<readonly JournalRow[]> {
    const { indexMin, indexMax } = this.#wanted;
    for (const run of runs) {
      // Also decode the entry after the requested range: if the last requested entry is a call,
      // that next entry holds the callee's id.
      if (run.first + run.count <= indexMin || run.first > indexMax + 1) continue;
      if (this.#rows.length + run.count > ROWS_MAX || this.#bytes > BYTES_MAX) yield* this.#take();
      this.#add(run);
    }
    yield* this.#take();
  }

  #add(run: StoredJournalRun): void {
    const { indexMin, indexMax, types } = this.#wanted;
    const known = this.#journal;
    const isSame = run.first > 0 && known?.hasId(run.id);
    const journal = known && isSame ? known : new Journal(run, this.#callTargets, this.writer);
    this.#journal = journal;
    const entries = decodeJournalRun(run);
    const before = this.#rows.at(-1);
    if (before?.journal === journal && before.index === run.first - 1) before.next = entries[0];
    for (let at = 0; at < entries.length; at++) {
      const index = run.first + at;
      const entry = entries[at] as JournalEntry;
      if (index < indexMin || index > indexMax) continue;
      if (types !== undefined && !types.includes(entryTypeName(entry.type))) continue;
      this.#rows.push({ journal, index, entry, next: entries[at + 1] });
    }
    this.#bytes += run.chunk.length;
  }

  *#take(): Iterable<readonly JournalRow[]> {
    const rows = this.#rows;
    const last = rows.at(-1);
    const isWaiting =
      last !== undefined && last.next === undefined && isCallOrSendType(last.entry.type);
    this.#rows = isWaiting ? rows.splice(-1) : [];
    this.#bytes = 0;
    if (rows.length > 0) yield rows;
  }
}
