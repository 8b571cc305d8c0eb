import { assert } from "#base/assert";
import { decode } from "#base/wire-codec";
import { type KeyValueEngine, WriteBatch } from "#engine";
import { concat, partitionRange, scopeListKey, TABLES } from "../keys.ts";
import { putPartitionMarker, readPartitionMarker } from "../metadata/marker.ts";
import { partitionMetadataCodec } from "../metadata/partition-metadata.ts";
import type { ImageBlock } from "./image-blocks.ts";
import { plainValueOf, readImageRows } from "./partition-image.ts";

/** A restore writes batches of about this size. Each holds up the node's calls while it is read. */
const BATCH_BYTES = 256 * 1024;

/**
 * Replaces the tables of a partition with an image, and resolves when that is durable.
 *
 * A crash at any moment, or a truncated image, leaves a marker, so that the next start removes the
 * partial rows. Nothing else may write to the partition meanwhile.
 * @throws WireFormatError if the image is damaged, ends early, or is of another index
 */
export async function restorePartition(
  engine: KeyValueEngine,
  partitionId: number,
  image: { readonly blocks: AsyncIterable<ImageBlock>; readonly index: number },
): Promise<void> {
  const { start, end } = partitionRange(partitionId);
  const { replicaId, rollbacks = [] } = (await readPartitionMarker(engine, partitionId)) ?? {};
  const partition = start.subarray(0, 2);
  let batch = new WriteBatch();
  putPartitionMarker(batch, partitionId, { isRestoring: true, replicaId, rollbacks });
  batch.delete(scopeListKey(partitionId));
  await engine.write(batch);
  batch = new WriteBatch();
  // Delete the partition's key range only if it has old rows. The restored rows arrive in key
  // order, so their files overlap no others, and compaction can move them instead of merging. A
  // range deletion or the marker row in the same file would prevent that.
  const before = await engine.scan({ start, end }, { limit: 1, keysOnly: true });
  if (before.length > 0) batch.deleteRange(start, end);
  let metadata: Uint8Array | undefined;
  // The next batch is read while the engine writes this one.
  let writing: Promise<void> | undefined;
  try {
    for await (const { rows } of readImageRows(image.blocks, image.index)) {
      if (batch.bytes >= BATCH_BYTES) {
        await writing;
        [writing, batch] = [engine.write(batch), new WriteBatch()];
        writing.catch(() => undefined);
      }
      for (const row of rows) {
        // Hold back the metadata row with the applied index. It is written last, with the partition
        // marker row that makes the restored rows valid.
        if (row.key[0] === TABLES.facts) metadata = plainValueOf(row);
        else {
          const adopted = row.isCompressed && engine.adoptCompressed?.(row.value);
          batch.put(concat(partition, row.key), adopted ?? plainValueOf(row));
        }
      }
    }
  } finally {
    await writing;
  }
  if (writing !== undefined) {
    await engine.write(batch);
    await engine.flush();
    batch = new WriteBatch();
  }
  const index = metadata === undefined ? 0 : decode(partitionMetadataCodec, metadata).appliedIndex;
  const expected = `an image of record ${image.index} holds the state after it, not after ${index}`;
  assert(index === image.index, `${expected} (partition ${partitionId})`);
  if (metadata !== undefined) batch.put(concat(partition, Uint8Array.of(TABLES.facts)), metadata);
  putPartitionMarker(batch, partitionId, { isRestoring: false, replicaId, rollbacks });
  await engine.write(batch);
  await engine.flush();
}
