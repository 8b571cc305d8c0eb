import { type InvocationId, partitionKeyOf } from "#core/model/index";
import { type KeyValueEngine, type KeyValueRow, WriteBatch } from "#engine";
import { uniformPartitionKeyRange, uniformPartitionOfKey } from "#partitioning";
import { concat, prefixEnd, TABLE_PREFIX_BYTES, tablePrefix } from "#runtime/partition-store/keys";

/** Bytes of rows that are written together. */
const BATCH_BYTES = 1024 * 1024;

/** An engine with all partitions of a cluster. */
export interface PartitionedEngine {
  readonly engine: KeyValueEngine;
  readonly partitionCount: number;
}

/** The partition that an invocation belongs to. */
export function partitionOfInvocation(
  { partitionCount }: PartitionedEngine,
  id: InvocationId,
): number {
  return uniformPartitionOfKey(partitionKeyOf(id), partitionCount);
}

/** Returns the options for applying records to one of the partitions. */
export function applyOptionsForPartition(side: PartitionedEngine, partitionId: number) {
  const isLocal = (id: InvocationId) => partitionOfInvocation(side, id) === partitionId;
  return { engine: side.engine, partitionId, isLocal };
}

/** Reads the old partitions, and writes the new ones in batches. */
export class RowTransfer {
  readonly from: PartitionedEngine;
  readonly to: PartitionedEngine;
  readonly #signal: AbortSignal | undefined;
  #batch = new WriteBatch();

  constructor(from: PartitionedEngine, to: PartitionedEngine, signal: AbortSignal | undefined) {
    this.from = from;
    this.to = to;
    this.#signal = signal;
  }

  /** The new partition of a partition key. */
  targetOf(partitionKey: bigint): number {
    return uniformPartitionOfKey(partitionKey, this.to.partitionCount);
  }

  /** Returns the old partitions whose key ranges overlap that of a new partition. */
  sourcesOf(target: number): readonly number[] {
    const { start, end } = uniformPartitionKeyRange(target, this.to.partitionCount);
    const first = uniformPartitionOfKey(start, this.from.partitionCount);
    const last = uniformPartitionOfKey(end, this.from.partitionCount);
    return Array.from({ length: last - first + 1 }, (_, i) => first + i);
  }

  /** Reads one table of an old partition. */
  rows(source: number, table: number): AsyncIterable<KeyValueRow> {
    return scanRowsWithPrefix(this.from.engine, tablePrefix(source, table));
  }

  /** Writes a row of an old partition to the same table of a new one. */
  move(target: number, { key, value }: KeyValueRow): Promise<void> {
    const prefix = tablePrefix(target, key[TABLE_PREFIX_BYTES - 1] as number);
    return this.put(concat(prefix, key.subarray(TABLE_PREFIX_BYTES)), value);
  }

  async put(key: Uint8Array, value: Uint8Array): Promise<void> {
    this.#batch.put(key, value);
    if (this.#batch.bytes >= BATCH_BYTES) await this.write();
  }

  /** Writes the pending batch, together with any changes that `add` makes to it. */
  async write(add?: (batch: WriteBatch) => void): Promise<void> {
    this.#signal?.throwIfAborted();
    const batch = this.#batch;
    this.#batch = new WriteBatch();
    add?.(batch);
    await this.to.engine.write(batch);
  }
}

/**
 * Yields all rows with a prefix. It reads from a snapshot, whose iteration limits its batches in
 * bytes as well as in rows.
 */
export async function* scanRowsWithPrefix(
  engine: KeyValueEngine,
  prefix: Uint8Array,
): AsyncIterable<KeyValueRow> {
  const snapshot = engine.snapshot();
  try {
    yield* snapshot.iterate({ start: prefix, end: prefixEnd(prefix) });
  } finally {
    await snapshot.release();
  }
}
