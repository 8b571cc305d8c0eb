/** Gives the SQL index, which runs in another process, the changes and the stored rows. */
import { decode } from "#base/wire-codec";
import { type InvocationStatus, invocationIdFromBytes } from "#core/model/index";
import { openRocksDbReader } from "#engine";
import {
  type ChangeNotePosition,
  findLikelyListedIds,
  PartitionTables,
} from "#runtime/partition-store/index";
import { attemptStatusCodec } from "../attempt-codec.ts";
import type { InvocationRow } from "../client.ts";
import { invocationRow } from "../invocation-row.ts";
import { AWAIT_KIND_BITS } from "./awaited.ts";
import type { RowChange } from "./change-buffer.ts";
import {
  readStoredIndexRows,
  readStoredIndexRowsById,
  type StoredIndexRow,
  type StoredIndexRowOptions,
} from "./stored-rows.ts";

export { rowHasJournal as hasInput } from "#runtime/partition-store/index";
export { type BufferedRowChange, forEachRowChange, type RowChange } from "./change-buffer.ts";
export { type IndexRowPayloads, readIndexRow, readIndexRowInput } from "./index-rows.ts";
export type { ChangeNotePosition, StoredIndexRow };
export { AWAIT_KIND_BITS };

/** Builds an invocation's introspection row from its stored status and its attempt status. */
export function toInvocationRow(
  {
    id,
    partitionId,
    attempt,
    awaits,
  }: Pick<RowChange, "id" | "partitionId" | "attempt" | "awaits">,
  status: InvocationStatus,
): InvocationRow {
  return invocationRow(invocationIdFromBytes(id), status, {
    partitionId,
    attempt: attempt.length === 0 ? undefined : decode(attemptStatusCodec, attempt),
    // An invocation does not count as idle if it waits only for a plain step, such as its own
    // `ctx.run`.
    isIdle: awaits > AWAIT_KIND_BITS.step,
  });
}

/** Reads, in pages, the current invocations in a store that another process writes. */
export interface StoredInvocationReader {
  of(partitionId: number): AsyncIterable<readonly StoredIndexRow[]>;
  /** Reads, without inputs, a bounded number of lately ended and unfinished invocations. */
  likelyListed(partitionId: number, nowMs: number): AsyncIterable<readonly StoredIndexRow[]>;
  /** Reads the invocations with these ids, skipping those that do not exist. */
  some(partitionId: number, ids: readonly Uint8Array[]): AsyncIterable<readonly StoredIndexRow[]>;
  /**
   * Returns the partition's log position, which is saved with the SQL index so that a restart can
   * update the index from there. Returns undefined if such an update would not be possible.
   */
  stateOf(partitionId: number): Promise<ChangeNotePosition | undefined>;
  /**
   * Returns the ids of the invocations changed since `state`, or undefined if they are not known
   * for certain.
   */
  changedSince(
    partitionId: number,
    state: ChangeNotePosition,
  ): Promise<readonly Uint8Array[] | undefined>;
  close(): Promise<void>;
}

/** Opens a second, read-only handle on the store in a directory. */
export async function openStoredInvocationReader(
  directory: string,
  wanted: StoredIndexRowOptions,
): Promise<StoredInvocationReader> {
  const reader = await openRocksDbReader(directory);
  const tables = (partitionId: number) => new PartitionTables(reader, partitionId);
  return {
    of: (partitionId) => readStoredIndexRows(tables(partitionId), wanted),
    async *likelyListed(partitionId, nowMs) {
      const ids = await findLikelyListedIds(reader, partitionId, nowMs);
      yield* readStoredIndexRowsById(tables(partitionId), ids, { withInputs: false });
    },
    some: (partitionId, ids) => readStoredIndexRowsById(tables(partitionId), ids, wanted),
    stateOf: (partitionId) => tables(partitionId).notedState(),
    changedSince: (partitionId, state) => tables(partitionId).changedSince(state),
    close: () => reader.close(),
  };
}
