import { encode } from "#base/wire-codec";
import {
  type Future,
  type InvocationId,
  type InvocationStatus,
  invocationIdToBytes,
  type JournalEntry,
  type SuspendedStatus,
} from "#core/model/index";
import { statusCodec } from "#core/records/row-codec";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import {
  type ChangeNotePosition,
  isJournalRetained,
  journalEntriesInRow,
  type PartitionTables,
  rowHasJournal,
  type WrittenRow,
} from "#runtime/partition-store/index";
import { attemptStatusCodec } from "../attempt-codec.ts";
import type { PartitionProcessor } from "../processor.ts";
import { type AttemptChange, type AttemptSource, AttemptWatch } from "./attempt-watch.ts";
import { areAwaitKindsKnown, findAwaitKindBits, rememberAwaitKindBits } from "./awaited.ts";
import { RowChangeWriter } from "./change-buffer.ts";
import { encodeIndexRow, WHOLE_ROW_BYTES_MAX } from "./index-rows.ts";
import { readAwaitKindBits } from "./stored-rows.ts";

export interface IndexRowEncoderOptions {
  /** Source of the attempt status that is encoded with the rows. */
  readonly attempts: AttemptSource;
  processor(partitionId: number): Pick<PartitionProcessor, "store"> | undefined;
  /** Returns the tables of a partition in this node's store. */
  tables(partitionId: number): PartitionTables;
  /** Called after an invocation's row is encoded because the status of its attempt has changed. */
  onAdded(): void;
}

const TABLE_PREFIX_BYTES = 3;
const EMPTY = new Uint8Array(0);

/** Encodes the rows that stores write, and the invokers' attempt status, for the SQL index. */
export class IndexRowEncoder {
  readonly #options: IndexRowEncoderOptions;
  readonly #watch: AttemptWatch;
  /**
   * Suspended invocations that were sent to the SQL index without what they wait for, since their
   * journals were not in memory. `addUnreadWaits` sends them again every few seconds.
   */
  readonly #unread = new Map<InvocationId, readonly [partitionId: number, SuspendedStatus]>();
  readonly writer = new RowChangeWriter();

  constructor(options: IndexRowEncoderOptions) {
    this.#options = options;
    this.#watch = new AttemptWatch(options.attempts);
  }

  onWritten(row: WrittenRow<InvocationStatus>): void {
    const { name, key, value, before, isNew } = row;
    // In the SQL index, this row overwrites the attempt status that was sent earlier, so the next
    // scan of attempts must send that again.
    if (value?.kind === "invoked") this.#watch.forget(name as InvocationId);
    else if (!isNew && (value === undefined || value.kind === "completed")) {
      this.#watch.drop(name as InvocationId);
    }
    const partitionId = (key[0] as number) * 256 + (key[1] as number);
    const future = value?.kind === "suspended" ? value.awaiting : undefined;
    if (this.#unread.size > 0) this.#unread.delete(name as InvocationId);
    if (value?.kind === "suspended") this.#noteIfUnread(name as InvocationId, partitionId, value);
    this.writer.add({
      kind: value === undefined ? "removed" : isNew ? "new" : "written",
      partitionId,
      awaits: this.#awaitedBy(name as InvocationId, partitionId, future),
      id: key.subarray(TABLE_PREFIX_BYTES),
      beforeMs: before?.metadata.createdAtMs ?? 0,
      status: this.#encodeStatus(row, partitionId),
      attempt: EMPTY,
    });
  }

  #noteIfUnread(id: InvocationId, partitionId: number, status: SuspendedStatus): void {
    const isLoaded = this.#options.processor(partitionId)?.store.journals.isLoaded(id);
    if (isLoaded !== false || areAwaitKindsKnown(status.awaiting)) return;
    this.#unread.set(id, [partitionId, status]);
  }

  /**
   * Resends the rows of suspended invocations that went to the SQL index without what they wait
   * for, after reading that from their stored journals.
   *
   * @param flush writes all applied records to the engine
   */
  async addUnreadWaits(flush: () => Promise<void>): Promise<void> {
    const all = [...this.#unread];
    if (all.length > 0) await flush();
    for (const [name, unread] of all) {
      if (this.#unread.get(name) !== unread) continue;
      const [partitionId, status] = unread;
      const id = invocationIdToBytes(name);
      const awaits = await readAwaitKindBits(
        this.#options.tables(partitionId),
        id,
        status.awaiting,
      );
      // Skip the invocation if a newer row of it was written during the read.
      if (this.#unread.get(name) !== unread) continue;
      this.#unread.delete(name);
      rememberAwaitKindBits(status.awaiting, awaits);
      const row = { id, awaits, status: encodeIndexRow(status, undefined), attempt: EMPTY };
      this.writer.add({
        kind: "written",
        partitionId,
        beforeMs: status.metadata.createdAtMs,
        ...row,
      });
      this.#options.onAdded();
    }
  }

  /**
   * Encodes a status for the SQL index. The input is sent once, with an invocation's first row,
   * when its journal is still in memory.
   */
  #encodeStatus({ name, value, bytes, before }: WrittenRow<InvocationStatus>, partitionId: number) {
    if (value === undefined) return bytes;
    const isShort = bytes.length <= WHOLE_ROW_BYTES_MAX;
    if (rowHasJournal(bytes))
      return isShort ? bytes : encodeIndexRow(value, journalEntriesInRow(bytes)[0]);
    const isFirst = before?.metadata.createdAtMs !== value.metadata.createdAtMs;
    const hasInput = isFirst && isJournalRetained(value);
    const input = hasInput ? this.#journalOf(name as InvocationId, partitionId)?.[0] : undefined;
    return isShort && input === undefined ? bytes : encodeIndexRow(value, input);
  }

  /**
   * Adds a marker which says that all of the partition's changes up to this log index have been
   * reported.
   */
  reach(partitionId: number, { index, session }: ChangeNotePosition): void {
    const status = Buffer.from(session);
    const nothing = { id: EMPTY, awaits: 0, attempt: EMPTY };
    this.writer.add({ kind: "reached", partitionId, beforeMs: index, status, ...nothing });
  }

  /** Marks all rows reported earlier for the partition as invalid. */
  reset(partitionId: number): void {
    this.#watch.forgetAll(partitionId);
    for (const [id, [each]] of this.#unread) if (each === partitionId) this.#unread.delete(id);
    const nothing = { id: EMPTY, beforeMs: 0, awaits: 0, status: EMPTY, attempt: EMPTY };
    this.writer.add({ kind: "reset", partitionId, ...nothing });
  }

  /**
   * Adds the rows of all attempts that have changed since the last call.
   *
   * @param mayGoOn awaited after each page; false means that this encoder is no longer used
   */
  async addChangedAttempts(mayGoOn?: () => Promise<boolean>): Promise<void> {
    for await (const page of this.#watch.changes()) {
      await this.addAttempts(page);
      if ((await mayGoOn?.()) === false) return;
    }
  }

  async addAttempts(changes: readonly AttemptChange[]): Promise<void> {
    for (const [partitionId, members] of Map.groupBy(changes, (each) => each.partitionId)) {
      const store = this.#options.processor(partitionId)?.store;
      if (store === undefined) continue;
      const awaits = await this.#readAwaited(members);
      await store.invocations.preload(members.map(({ invocationId }) => invocationId));
      for (const { invocationId, status } of members) {
        // Skip an invocation whose row is not stored yet. The next scan of attempts reports it.
        const row = store.invocations.getIfStored(invocationId);
        if (row?.kind !== "invoked") continue;
        this.writer.add({
          kind: "written",
          partitionId,
          id: invocationIdToBytes(invocationId),
          beforeMs: row.metadata.createdAtMs,
          awaits: awaits.get(invocationId) ?? 0,
          status: encode(statusCodec, row),
          attempt:
            status === undefined ? EMPTY : encode(attemptStatusCodec, floorStatusTimes(status)),
        });
        this.#options.onAdded();
      }
    }
  }

  /** Returns the `AWAIT_KIND_BITS` flags of running attempts that wait without having suspended. */
  async #readAwaited(
    changes: readonly AttemptChange[],
  ): Promise<ReadonlyMap<InvocationId, number>> {
    const awaits = new Map<InvocationId, number>();
    for (const { invocationId: id, partitionId, status } of changes) {
      const future = status?.phase === "running" ? status.lastAwaitingOn : undefined;
      if (future === undefined) continue;
      // Read the journal from the engine if it was evicted from memory, as happens during a long
      // wait.
      const isLoaded = this.#journalOf(id, partitionId) !== undefined;
      const bits = isLoaded
        ? this.#awaitedBy(id, partitionId, future)
        : await readAwaitKindBits(
            this.#options.tables(partitionId),
            invocationIdToBytes(id),
            future,
          );
      awaits.set(id, bits);
    }
    return awaits;
  }

  /**
   * Returns the bits for what an invocation waits for. It reads only journals in memory, which a
   * long journal never is.
   */
  #awaitedBy(id: InvocationId, partitionId: number, future: Future | undefined): number {
    if (future === undefined) return 0;
    return findAwaitKindBits(future, this.#journalOf(id, partitionId) ?? []);
  }

  /** Returns the entries of a journal if they are in memory. */
  #journalOf(id: InvocationId, partitionId: number): readonly JournalEntry[] | undefined {
    const store = this.#options.processor(partitionId)?.store;
    return store?.journals.isLoaded(id) === true ? store.journals.view(id).entries : undefined;
  }
}

/** Rounds the times in a status down to whole milliseconds, as the codec requires. */
export function floorStatusTimes(status: InvocationAttemptStatus): InvocationAttemptStatus {
  const { lastStartAtMs, nextRetryAtMs, failingSinceMs } = status;
  return {
    ...status,
    lastStartAtMs: lastStartAtMs && Math.floor(lastStartAtMs),
    nextRetryAtMs: nextRetryAtMs && Math.floor(nextRetryAtMs),
    failingSinceMs: failingSinceMs && Math.floor(failingSinceMs),
  };
}
