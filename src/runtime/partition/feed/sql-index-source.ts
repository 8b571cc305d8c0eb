/** Gives the SQL index, which runs in another process, the changes and the stored rows. */
import { decode } from "#base/wire-codec";
import { type InvocationStatus, invocationIdFromBytes } from "#core/model/index";
import { openRocksDbReader } from "#engine";
import { type NotedState, PartitionTables } from "#runtime/partition-store/index";
import { attemptStatusCodec } from "../attempt-codec.ts";
import type { InvocationRow } from "../client.ts";
import { invocationRow } from "../invocation-row.ts";
import { AWAITED } from "./awaited.ts";
import type { RowChange } from "./change-buffer.ts";
import { readSomeRows, readStoredRows, type StoredRow, type Wanted } from "./stored-rows.ts";

export { hasEntries as hasInput } from "#runtime/partition-store/index";
export { type BufferedChange, type RowChange, readChanges } from "./change-buffer.ts";
export { inputIn, readToldRow, type ToldPayloads } from "./told-rows.ts";
export type { NotedState, StoredRow };
export { AWAITED };

/** What a stored status and an attempt say of an invocation. */
export function readInvocation(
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
    // A step of its own is work.
    isIdle: awaits > AWAITED.step,
  });
}

/** The invocations in a store that another process writes, as they are now, in pages. */
export interface StoredInvocations {
  of(partitionId: number): AsyncIterable<readonly StoredRow[]>;
  /** Those of some ids that there are. */
  some(partitionId: number, ids: readonly Uint8Array[]): AsyncIterable<readonly StoredRow[]>;
  /** Returns the state to save with a complete SQL index, or undefined if it could not resume. */
  stateOf(partitionId: number): Promise<NotedState | undefined>;
  /** Ids of the invocations that have changed since; undefined if that is not known for certain. */
  changedSince(partitionId: number, state: NotedState): Promise<readonly Uint8Array[] | undefined>;
  close(): Promise<void>;
}

/** Opens the store in a folder a second time, to read it. */
export async function openStoredInvocations(
  directory: string,
  wanted: Wanted,
): Promise<StoredInvocations> {
  const reader = await openRocksDbReader(directory);
  const tables = (partitionId: number) => new PartitionTables(reader, partitionId);
  return {
    of: (partitionId) => readStoredRows(tables(partitionId), wanted),
    some: (partitionId, ids) => readSomeRows(tables(partitionId), ids, wanted),
    stateOf: (partitionId) => tables(partitionId).notedState(),
    changedSince: (partitionId, state) => tables(partitionId).changedSince(state),
    close: () => reader.close(),
  };
}
