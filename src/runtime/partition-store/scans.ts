/** Reads of whole tables, for leaders that take over and for introspection. Flush first. */
import { decode } from "#base/wire-codec";
import {
  encryptedKindOf,
  type InvocationId,
  type InvocationStatus,
  invocationIdFromBytes,
  invocationIdToBytes,
  type JournalEntry,
  type ResponseSink,
  type ScheduleStatus,
} from "#core/model/index";
import {
  inboxItemCodec,
  journalChunkCodec,
  promiseCodec,
  statusCodec,
  storedEventCodec,
} from "#core/records/row-codec";
import { streamChunkCodec } from "#core/records/stream-codec";
import type {
  AuditSegment,
  DeliveredMessage,
  InboxItem,
  PromiseStatus,
  RetentionExpiry,
  StoredEvent,
  Timer,
} from "#core/state-machine/index";
import type { StreamChunk, StreamHead } from "#core/state-machine/streams/stream-rows";
import { type KeyValueReader, type KeyValueRow, SCAN_LIMIT_MAX, type ScanOptions } from "#engine";
import {
  concat,
  instancePrefix,
  invocationIdOfKey,
  invocationKey,
  keyAfter,
  prefixEnd,
  readInstanceKey,
  readTextKey,
  readUint64,
  scopePrefix,
  sequenceKey,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
  uint64Key,
} from "./keys.ts";
import {
  type ChangeNotePosition,
  readChangedIds,
  readChangeNotePosition,
} from "./metadata/change-notes.ts";
import { readPartitionMetadata } from "./metadata/partition-metadata.ts";
import {
  decodeJournalRun,
  encodeJournalRun,
  type JournalScanOptions,
  JournalScanPageSizes,
  readStoredJournalRuns,
  type StoredJournalRun,
} from "./reads/journal-runs.ts";
import { AdaptivePageSize, readRangeInPages } from "./reads/large-rows.ts";
import { PacedReader, type ReadPace } from "./reads/paced-reader.ts";
import {
  readFirstJournalEntries,
  readPayloads,
  type StoredPayloads,
} from "./reads/payload-rows.ts";
import { AUDIT_SEGMENT_LAYOUT } from "./rows/audit-rows.ts";
import { readJournals, statusInRow } from "./rows/ended-rows.ts";
import { OUTBOX_LAYOUT } from "./rows/outbox-rows.ts";
import { type RetryCursor, type RetryRow, readRetries } from "./rows/retry-rows.ts";
import { decodeInstance } from "./rows/row-formats.ts";
import { SCHEDULE_LAYOUT } from "./rows/schedule-rows.ts";
import { RESPONSE_SINK_PAGE_LAYOUT } from "./rows/sink-page-rows.ts";
import { STREAM_HEAD_LAYOUT } from "./rows/stream-rows.ts";
import { readTimerKey, timerKey } from "./rows/timer-keys.ts";
import { prefixOfLayout, type RowLayout, readEncodedRows } from "./tables/row-layout.ts";

/** The encoded status of an invocation. */
export interface StoredInvocation {
  readonly id: Uint8Array;
  readonly status: Uint8Array;
  /**
   * The whole row: the status, followed by the journal if the invocation was short and has ended.
   */
  readonly row: Uint8Array;
}

/** The outbox is read in small pages, since large messages may follow many small ones. */
const OUTBOX_ROWS_MAX = 64;
/** Number of journal entries that are decrypted in one batch. */
const OPENED_ENTRIES = 2_000;
/** The number of journal rows per read, when a journal is read backwards. */
const LATEST_CHUNKS = 4;
/** Scan options for tables with user data, whose rows may have megabytes. */
const UNEVEN = { bytesMax: 4 * 1024 * 1024 };

/** A row of a table whose key starts with a keyed instance. */
export interface InstanceRow<V> {
  readonly instance: string;
  readonly value: V;
}

/**
 * Selects the rows with a scope's partition key. They include those of an unscoped object whose key
 * equals the scope's name.
 */
export interface ScopeFilter {
  readonly scope: string;
}

/** Decrypts the user data in stored rows. */
export interface ContentDecryptor {
  /**
   * Decrypts an invocation's status for a listing. A successful result stays encrypted, since
   * listings do not show it.
   */
  listed(status: InvocationStatus): InvocationStatus;
  status(status: InvocationStatus): InvocationStatus;
  entry(entry: JournalEntry): JournalEntry;
  event(event: StoredEvent): StoredEvent;
  promise(promise: PromiseStatus): PromiseStatus;
  schedule(status: ScheduleStatus): ScheduleStatus;
  value(value: Uint8Array): Uint8Array;
}

/** Tables of one partition, read from the engine or a snapshot of it. */
export class PartitionTables {
  readonly #reader: KeyValueReader;
  readonly #partitionId: number;
  readonly #contents: ContentDecryptor | undefined;

  /** @param contents decrypts the contents of all tables except the outbox */
  constructor(reader: KeyValueReader, partitionId: number, contents?: ContentDecryptor) {
    this.#reader = reader;
    this.#partitionId = partitionId;
    this.#contents = contents;
  }

  /** Returns the same tables for a scan in the background; see `PacedReader`. */
  paced(pace: ReadPace): PartitionTables {
    const reader = new PacedReader(this.#reader, pace);
    return new PartitionTables(reader, this.#partitionId, this.#contents);
  }

  /** Reads any table that has a layout, in key order. It does not decrypt contents. */
  async *scan<K, V>(layout: RowLayout<K, V>, after?: K): AsyncIterable<readonly [K, V]> {
    const rows = readEncodedRows(this.#reader, layout, this.#partitionId, after);
    for await (const { key, value } of rows) {
      yield [layout.readKey(key), layout.decode(value)];
    }
  }

  /** Returns a page of running invocations, in id order. No iterator stays open between pages. */
  async invokedAfter(after: InvocationId | undefined, limit: number): Promise<InvocationId[]> {
    return (await this.runningAfter(after, limit)).map(({ id }) => id);
  }

  /** Like `invokedAfter`, and says which invocations wait in the table of retries. */
  async runningAfter(after: InvocationId | undefined, limit: number) {
    const prefix = tablePrefix(this.#partitionId, TABLES.invoked);
    const start = after === undefined ? prefix : keyAfter(invocationKey(prefix, after));
    const rows = await this.#reader.scan({ start, end: prefixEnd(prefix) }, { limit });
    return rows.map(({ key, value }) => ({
      id: invocationIdOfKey(key),
      isQueued: value.length > 0,
    }));
  }

  retries(range: string, after: RetryCursor, limit: number): Promise<RetryRow[]> {
    return readRetries(this.#reader, { partitionId: this.#partitionId, range, after }, limit);
  }

  async invocation(id: InvocationId): Promise<InvocationStatus | undefined> {
    const prefix = tablePrefix(this.#partitionId, TABLES.invocation);
    const row = await this.#reader.get(invocationKey(prefix, id));
    return row === undefined ? undefined : this.#status(decode(statusCodec, row));
  }

  #status(status: InvocationStatus): InvocationStatus {
    return this.#contents?.listed(status) ?? status;
  }

  async *invocations(only?: ScopeFilter): AsyncIterable<readonly [InvocationId, InvocationStatus]> {
    for await (const row of this.#rows(TABLES.invocation, only)) {
      yield [invocationIdOfKey(row.key), this.#status(decode(statusCodec, row.value))];
    }
  }

  /** The log index of the last record that these tables contain. */
  async appliedIndex(): Promise<number> {
    const metadata = await this.#reader.get(tablePrefix(this.#partitionId, TABLES.facts));
    return metadata === undefined
      ? 0
      : readPartitionMetadata(metadata, this.#partitionId).appliedIndex;
  }

  /**
   * Returns the log index and writing process that identify the stored state, for the SQL copy of
   * the invocations. Undefined if the partition has no change notes.
   */
  async notedState(): Promise<ChangeNotePosition | undefined> {
    return readChangeNotePosition(this.#reader, this.#partitionId, await this.appliedIndex());
  }

  /**
   * Returns the ids of the invocations written after `since`, or undefined if the change notes
   * since then have a gap.
   */
  async changedSince(since: ChangeNotePosition): Promise<readonly Uint8Array[] | undefined> {
    const appliedIndex = await this.appliedIndex();
    return readChangedIds(this.#reader, this.#partitionId, { since, appliedIndex });
  }

  /** Like `storedInvocations`, for the given ids. It leaves out those that have no row. */
  async someInvocations(ids: readonly Uint8Array[]): Promise<readonly StoredInvocation[]> {
    const prefix = tablePrefix(this.#partitionId, TABLES.invocation);
    const rows = await this.#reader.getMany(ids.map((id) => concat(prefix, id)));
    return ids.flatMap((id, i) => {
      const row = rows[i];
      return row === undefined ? [] : [{ id, status: statusInRow(row), row }];
    });
  }

  /** Yields the first entries, without decrypting them, of journals in the journal table. */
  firstEntries(ids: readonly Uint8Array[]): ReturnType<typeof readFirstJournalEntries> {
    return readFirstJournalEntries(this.#reader, this.#partitionId, ids);
  }

  /** Yields the given invocations with their decrypted inputs and results. */
  async *payloads(ids: readonly Uint8Array[]): AsyncIterable<StoredPayloads> {
    const contents = this.#contents;
    for await (const row of readPayloads(this.#reader, this.#partitionId, ids)) {
      const { id, status, input } = row;
      yield contents === undefined
        ? row
        : { id, status: contents.status(status), input: input && contents.entry(input) };
    }
  }

  /** Yields the encoded statuses and 24-byte ids of all invocations, or of those after `after`. */
  async *storedInvocations(after?: Uint8Array): AsyncIterable<StoredInvocation> {
    const prefix = tablePrefix(this.#partitionId, TABLES.invocation);
    const start = after === undefined ? prefix : keyAfter(concat(prefix, after));
    for await (const { key, value } of this.#largeRows(start, prefixEnd(prefix))) {
      yield { id: key.subarray(TABLE_PREFIX_BYTES), status: statusInRow(value), row: value };
    }
  }

  async *#largeRows(start: Uint8Array, end: Uint8Array): AsyncIterable<KeyValueRow> {
    const size = new AdaptivePageSize(SCAN_LIMIT_MAX);
    for await (const rows of readRangeInPages(this.#reader, { start, end }, { size })) yield* rows;
  }

  /** Like `journal`, for large reads: pages of encoded entries, with journals in any order. */
  async *journalRuns(
    id?: InvocationId,
    { sizes = new JournalScanPageSizes(), ...choice }: Partial<Omit<JournalScanOptions, "id">> = {},
  ): AsyncIterable<readonly StoredJournalRun[]> {
    const contents = this.#contents;
    const selection = { ...choice, id, sizes };
    for await (const runs of readStoredJournalRuns(this.#reader, this.#partitionId, selection)) {
      if (contents === undefined) yield runs;
      else yield* decryptedRuns(runs, contents);
    }
  }

  /** Entries with their index, of one invocation or of all. */
  async *journal(id?: InvocationId): AsyncIterable<readonly [InvocationId, number, JournalEntry]> {
    const only = id === undefined ? undefined : invocationIdToBytes(id);
    for await (const run of readJournals(this.#reader, this.#partitionId, only)) {
      const rowId = invocationIdFromBytes(run.id);
      for (const [offset, entry] of run.entries.entries()) {
        yield [rowId, run.first + offset, this.#contents?.entry(entry) ?? entry];
      }
    }
  }

  /**
   * Yields the journal of an unfinished invocation, newest entry first, without decrypting it. `id`
   * is its 24-byte id.
   */
  async *latestEntries(id: Uint8Array): AsyncIterable<JournalEntry> {
    const start = concat(tablePrefix(this.#partitionId, TABLES.journal), id);
    for (let end = prefixEnd(start); ;) {
      const options = { reverse: true, limit: LATEST_CHUNKS };
      const rows = await this.#reader.scan({ start, end }, options);
      for (const { value } of rows) yield* decode(journalChunkCodec, value).entries.toReversed();
      const last = rows.at(-1);
      if (last === undefined || rows.length < LATEST_CHUNKS) return;
      end = last.key;
    }
  }

  async *events(
    only?: InvocationId | ScopeFilter,
  ): AsyncIterable<readonly [InvocationId, StoredEvent]> {
    for await (const row of this.#rows(TABLES.event, only)) {
      const event = decode(storedEventCodec, row.value);
      yield [invocationIdOfKey(row.key), this.#contents?.event(event) ?? event];
    }
  }

  /**
   * Yields the names of the keyed instances that have rows or a lock holder, optionally starting
   * after a name.
   * @param scopes selects only instances with the partition key of one of these scopes
   */
  async *instances(after?: string, scopes?: readonly string[]): AsyncIterable<string> {
    const prefix = tablePrefix(this.#partitionId, TABLES.instance);
    const behind = after === undefined ? prefix : keyAfter(instancePrefix(prefix, after));
    const firsts = scopes?.map((scope) => scopePrefix(prefix, scope)).sort(Buffer.compare);
    for (const first of firsts ?? [prefix]) {
      const [start, end] = [Buffer.compare(behind, first) > 0 ? behind : first, prefixEnd(first)];
      if (Buffer.compare(start, end) >= 0) continue;
      for await (const { key } of this.#reader.iterate({ start, end })) {
        yield readInstanceKey(key).instance;
      }
    }
  }

  /** Returns at most `limit` names of keyed instances, starting after `after`. */
  async instancePage(after: string | undefined, limit: number): Promise<readonly string[]> {
    const prefix = tablePrefix(this.#partitionId, TABLES.instance);
    const start = after === undefined ? prefix : keyAfter(instancePrefix(prefix, after));
    const rows = await this.#reader.scan(
      { start, end: prefixEnd(prefix) },
      { limit, keysOnly: true },
    );
    return rows.map(({ key }) => readInstanceKey(key).instance);
  }

  /** Returns at most `limit` keyed instances with their rows, starting after `after`. */
  async instanceRows(after: string | undefined, limit: number) {
    const prefix = tablePrefix(this.#partitionId, TABLES.instance);
    const start = after === undefined ? prefix : keyAfter(instancePrefix(prefix, after));
    const rows = await this.#reader.scan({ start, end: prefixEnd(prefix) }, { limit });
    return rows.map(({ key, value }) => ({
      instance: readInstanceKey(key).instance,
      value: decodeInstance(value),
    }));
  }

  /** Yields the invocation that holds each key's lock. `only` selects one instance or scope. */
  async *locks(only?: string | ScopeFilter): AsyncIterable<InstanceRow<InvocationId>> {
    for await (const row of this.#instanceRows(TABLES.instance, only)) {
      const { owner } = decodeInstance(row.value);
      if (owner !== undefined) yield { instance: readInstanceKey(row.key).instance, value: owner };
    }
  }

  async *inbox(
    only?: string | ScopeFilter,
  ): AsyncIterable<InstanceRow<InboxItem> & { readonly sequence: number }> {
    for await (const row of this.#instanceRows(TABLES.inbox, only)) {
      const { instance, rest } = readInstanceKey(row.key);
      yield { instance, sequence: readUint64(rest, 0), value: decode(inboxItemCodec, row.value) };
    }
  }

  async *state(
    only?: string | ScopeFilter,
  ): AsyncIterable<InstanceRow<Uint8Array> & { readonly key: string }> {
    for await (const row of this.#instanceRows(TABLES.state, only, UNEVEN)) {
      const { instance, rest } = readInstanceKey(row.key);
      const value = this.#contents?.value(row.value) ?? row.value;
      yield { instance, key: readTextKey(rest), value };
    }
  }

  /** Yields the keyed instances that have unencrypted state, optionally starting after a name. */
  async *plainInstances(after?: string): AsyncIterable<string> {
    const prefix = tablePrefix(this.#partitionId, TABLES.state);
    const end = prefixEnd(prefix);
    const start = after === undefined ? prefix : prefixEnd(instancePrefix(prefix, after));
    let last: string | undefined;
    for await (const { key, value } of this.#largeRows(start, end)) {
      // A plaintext value may look encrypted by chance. Decrypting returns such a value unchanged,
      // which tells the two apart.
      const isEncrypted =
        encryptedKindOf(value) !== undefined && this.#contents?.value(value) !== value;
      if (value.length === 0 || isEncrypted) continue;
      const { instance } = readInstanceKey(key);
      if (instance !== last) yield instance;
      last = instance;
    }
  }

  async *promises(
    only?: string | ScopeFilter,
  ): AsyncIterable<InstanceRow<PromiseStatus> & { readonly key: string }> {
    for await (const row of this.#instanceRows(TABLES.promise, only, UNEVEN)) {
      const { instance, rest } = readInstanceKey(row.key);
      const promise = decode(promiseCodec, row.value);
      const value = this.#contents?.promise(promise) ?? promise;
      yield { instance, key: readTextKey(rest), value };
    }
  }

  /** Yields the messages to other partitions, starting at sequence number `from`. */
  async *outbox(from = 0): AsyncIterable<DeliveredMessage> {
    const prefix = prefixOfLayout(OUTBOX_LAYOUT, this.#partitionId);
    const start = OUTBOX_LAYOUT.key(prefix, from);
    // The first page has one row, since a sender may have memory for only one large message.
    const paging = { size: new AdaptivePageSize(OUTBOX_ROWS_MAX, 1), isUneven: true };
    const range = { start, end: prefixEnd(prefix) };
    for await (const rows of readRangeInPages(this.#reader, range, paging)) {
      for (const { key, value } of rows) {
        yield { sequence: OUTBOX_LAYOUT.readKey(key), message: OUTBOX_LAYOUT.decode(value) };
      }
    }
  }

  /**
   * Yields the pages of waiting callers (sinks) that did not fit into the row of the invocation or
   * promise that they wait for.
   */
  async *sinkPages(): AsyncIterable<readonly ResponseSink[]> {
    for await (const [, { sinks }] of this.scan(RESPONSE_SINK_PAGE_LAYOUT)) yield sinks;
  }

  async schedule(id: InvocationId): Promise<ScheduleStatus | undefined> {
    const prefix = prefixOfLayout(SCHEDULE_LAYOUT, this.#partitionId);
    const row = await this.#reader.get(SCHEDULE_LAYOUT.key(prefix, id));
    return row === undefined ? undefined : this.#schedule(SCHEDULE_LAYOUT.decode(row));
  }

  #schedule(status: ScheduleStatus): ScheduleStatus {
    return this.#contents?.schedule(status) ?? status;
  }

  /** All schedules, or those whose ids follow `after`. */
  async *schedules(after?: InvocationId): AsyncIterable<ScheduleStatus> {
    const prefix = prefixOfLayout(SCHEDULE_LAYOUT, this.#partitionId);
    const start = after === undefined ? prefix : keyAfter(SCHEDULE_LAYOUT.key(prefix, after));
    const rows = this.#reader.iterate({ start, end: prefixEnd(prefix) }, UNEVEN);
    for await (const row of rows) yield this.#schedule(SCHEDULE_LAYOUT.decode(row.value));
  }

  async stream(id: InvocationId): Promise<StreamHead | undefined> {
    const prefix = prefixOfLayout(STREAM_HEAD_LAYOUT, this.#partitionId);
    const row = await this.#reader.get(STREAM_HEAD_LAYOUT.key(prefix, id));
    return row === undefined ? undefined : STREAM_HEAD_LAYOUT.decode(row);
  }

  /**
   * Yields stream heads in id order, including expired ones. A scope selects those with its
   * partition key, which an unscoped stream may have too.
   */
  async *streams(range: {
    readonly scope: string | undefined;
    readonly after?: InvocationId | undefined;
  }): AsyncIterable<readonly [InvocationId, StreamHead]> {
    const { scope, after } = range;
    const prefix = prefixOfLayout(STREAM_HEAD_LAYOUT, this.#partitionId);
    const first = scope === undefined ? prefix : scopePrefix(prefix, scope);
    const behind = after === undefined ? first : keyAfter(STREAM_HEAD_LAYOUT.key(prefix, after));
    const [start, end] = [Buffer.compare(behind, first) > 0 ? behind : first, prefixEnd(first)];
    if (Buffer.compare(start, end) >= 0) return;
    for await (const { key, value } of this.#reader.iterate({ start, end }, UNEVEN)) {
      yield [STREAM_HEAD_LAYOUT.readKey(key), STREAM_HEAD_LAYOUT.decode(value)];
    }
  }

  /** Appends of a stream with their positions, from `from` to before `to`. */
  async *streamAppends(
    id: InvocationId,
    from: number,
    to: number,
  ): AsyncIterable<readonly [number, StreamChunk]> {
    if (from >= to) return;
    const prefix = invocationKey(tablePrefix(this.#partitionId, TABLES.streamChunk), id);
    const range = { start: concat(prefix, uint64Key(from)), end: concat(prefix, uint64Key(to)) };
    for await (const { key, value } of this.#reader.iterate(range, UNEVEN)) {
      const chunk = decode(streamChunkCodec, value);
      const data = this.#contents?.value(chunk.data) ?? chunk.data;
      yield [readUint64(key, prefix.length), { ...chunk, data }];
    }
  }

  /** Yields the lines of the audit log after entry number `after`. */
  async *audit(after = 0): AsyncIterable<string> {
    const prefix = tablePrefix(this.#partitionId, TABLES.auditEntry);
    const range = { start: sequenceKey(prefix, after + 1), end: prefixEnd(prefix) };
    for await (const { value } of this.#reader.iterate(range)) yield readTextKey(value);
  }

  /** The segments of the audit log, oldest first. */
  async auditSegments(): Promise<readonly AuditSegment[]> {
    const segments: AuditSegment[] = [];
    for await (const [, segment] of this.scan(AUDIT_SEGMENT_LAYOUT)) segments.push(segment);
    return segments;
  }

  /** Returns at most `limit` timers in order of time: after `after`, or else from `fromMs`. */
  async timers(after: Timer | undefined, limit: number, fromMs = 0): Promise<readonly Timer[]> {
    const prefix = tablePrefix(this.#partitionId, TABLES.timer);
    const start = after ? keyAfter(timerKey(prefix, after)) : sequenceKey(prefix, fromMs);
    const rows = await this.#reader.scan({ start, end: prefixEnd(prefix) }, { limit });
    return rows.map(({ key }) => readTimerKey(key));
  }

  /** Returns at most `limit` expiries after `after` and up to `upToMs`, in order of time. */
  async expiries(
    { after, upToMs }: { readonly after?: RetentionExpiry | undefined; readonly upToMs: number },
    limit: number,
  ): Promise<readonly RetentionExpiry[]> {
    const prefix = tablePrefix(this.#partitionId, TABLES.expiry);
    const start = after === undefined ? prefix : keyAfter(timerKey(prefix, after));
    const range = { start, end: sequenceKey(prefix, upToMs + 1) };
    const rows = await this.#reader.scan(range, { limit });
    return rows.map(({ key }) => readTimerKey(key));
  }

  #instanceRows(table: number, only: string | ScopeFilter | undefined, options?: ScanOptions) {
    const prefix = tablePrefix(this.#partitionId, table);
    const start = typeof only === "string" ? instancePrefix(prefix, only) : startOf(prefix, only);
    return this.#reader.iterate({ start, end: prefixEnd(start) }, options);
  }

  #rows(table: number, only?: InvocationId | ScopeFilter) {
    const prefix = tablePrefix(this.#partitionId, table);
    const start = typeof only === "string" ? invocationKey(prefix, only) : startOf(prefix, only);
    return this.#reader.iterate({ start, end: prefixEnd(start) });
  }
}

function startOf(prefix: Uint8Array, only: ScopeFilter | undefined): Uint8Array {
  return only === undefined ? prefix : scopePrefix(prefix, only.scope);
}

function* decryptedRuns(
  runs: readonly StoredJournalRun[],
  contents: ContentDecryptor,
): Iterable<StoredJournalRun[]> {
  let page: StoredJournalRun[] = [];
  let count = 0;
  for (const run of runs) {
    const entries = decodeJournalRun(run).map((entry) => contents.entry(entry));
    page.push({ ...run, ...encodeJournalRun(run.id, run.first, entries) });
    count += run.count;
    if (count < OPENED_ENTRIES) continue;
    yield page;
    [page, count] = [[], 0];
  }
  yield page;
}
