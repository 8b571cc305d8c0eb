/** Restores a partition from a backup: an image, optionally rolled forward by replaying records. */

import { ByteReader } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import { uncompressedLength } from "#base/compressed-header";
import type { CommittedEntry } from "#cluster";
import { decodeRecord } from "#core/records/command-codec";
import { NEWEST_FORMAT } from "#core/records/formats";
import { apply, type LogRecord, type LogRecordPosition } from "#core/state-machine/index";
import {
  createCacheBudgets,
  encodeImageBlock,
  IMAGE_BLOCK_KINDS,
  type ImageBlock,
  PartitionStore,
  type PartitionStoreOptions,
  readImageBlocks,
  restorePartition,
  StoreFlusher,
} from "#runtime/partition-store/index";
import { preloadReferencedRows } from "../named-rows.ts";
import { prefetchRowsForCommands } from "../read-ahead.ts";
import { decodeLogEntries } from "./log-blocks.ts";

type Target = Pick<PartitionStoreOptions, "engine" | "partitionId" | "isLocal">;

/** Number of records whose rows are loaded together. */
const BATCH_RECORDS = 256;
/** The tables are flushed after this many bytes of records. */
const FLUSH_BYTES = 2 * 1024 * 1024;

/**
 * Encodes the header of a backup that consists of an image at log index `index`, followed by blocks
 * of records.
 */
export function baseImageHeaderBlock(index: number): Uint8Array {
  const writer = new ByteWriter();
  writer.writeVarint(index);
  return encodeImageBlock(IMAGE_BLOCK_KINDS.base, writer.finish());
}

/**
 * Durably replaces the tables of a partition with the state at `index`. The chunks hold either an
 * image of that index, or a `baseImageHeaderBlock`, an earlier image and records. The records may
 * overlap and may extend past `index`.
 *
 * @throws WireFormatError if the chunks are damaged
 */
export async function restoreImage(
  target: Target,
  { chunks, index }: { readonly chunks: AsyncIterable<Uint8Array>; readonly index: number },
): Promise<void> {
  const { engine, partitionId } = target;
  const blocks = readImageBlocks(chunks);
  try {
    const first: ImageBlock | undefined = (await blocks.next()).value;
    const hasRecords = first?.kind === IMAGE_BLOCK_KINDS.base;
    const image = async function* () {
      if (first !== undefined && !hasRecords) yield first;
      for (let next = await blocks.next(); !next.done; next = await blocks.next()) {
        yield next.value;
        if (hasRecords && next.value.kind === IMAGE_BLOCK_KINDS.end) return;
      }
    };
    const imageIndex = hasRecords ? new ByteReader(first.body).readVarint() : index;
    await restorePartition(engine, partitionId, { blocks: image(), index: imageIndex });
    if (hasRecords) await replay(target, blocks, index);
  } finally {
    await blocks.return(undefined);
  }
}

async function replay(
  target: Target,
  blocks: AsyncIterable<ImageBlock>,
  upTo: number,
): Promise<void> {
  const options = { ...target, budgets: createCacheBudgets(), format: () => NEWEST_FORMAT };
  const store = await PartitionStore.open(options);
  const flusher = new StoreFlusher(target.engine);
  flusher.add(store);
  let bytes = 0;
  for await (const block of blocks) {
    const isNext = ({ index }: CommittedEntry) => index > store.appliedIndex && index <= upTo;
    const entries = decodeLogEntries(block).filter(isNext);
    for (let from = 0, to = 0; from < entries.length; from = to) {
      while (to < entries.length && to - from < BATCH_RECORDS && bytes < FLUSH_BYTES) {
        bytes += uncompressedLength((entries[to++] as CommittedEntry).data);
      }
      await applyAll(store, entries.slice(from, to));
      if (bytes < FLUSH_BYTES) continue;
      await flusher.flush();
      bytes = 0;
    }
  }
  store.advance(upTo);
  await flusher.flush();
  await target.engine.flush();
}

/**
 * Applies log entries to the store and discards their effects. The restored partition's first
 * leader recovers that work from the tables.
 */
async function applyAll(store: PartitionStore, entries: readonly CommittedEntry[]): Promise<void> {
  const records = entries.map((entry) => ({ ...entry, record: decodeRecord(entry.data) }));
  await preloadReferencedRows(records, store);
  const commands = records.map(({ record }) => record.command);
  await prefetchRowsForCommands(commands, store);
  for (const { index, term, record } of records) {
    store.begin(index);
    await applyRecordOffline(store, record, { position: { logIndex: index, epoch: term }, index });
  }
}

/**
 * Applies a record outside a replica, loading the rows that it needs.
 *
 * @param index the store's applied index after this record
 */
export async function applyRecordOffline(
  store: PartitionStore,
  record: LogRecord,
  { position, index }: { readonly position: LogRecordPosition; readonly index: number },
): Promise<void> {
  for (;;) {
    try {
      apply(store, record, { position, effects: [] });
      break;
    } catch (error) {
      store.rollBackRecord();
      const missing = store.missingOf(error);
      if (missing === undefined) throw error;
      await missing.load();
    }
  }
  store.commitRecord(index);
  store.appendedTypes.length = 0;
}
