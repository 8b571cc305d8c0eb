import { ByteWriter } from "#base/byte-writer";
import { encodeImageBlock, IMAGE_BLOCK_KINDS } from "#runtime/partition-store/index";
import type { PartitionProcessor } from "../processor.ts";
import { encodeLogEntries } from "./log-blocks.ts";
import { LogTap } from "./log-tap.ts";

export interface LogRange {
  readonly after: number;
  /** Last index of the range. It must already be applied. */
  readonly upTo: number;
  /**
   * True if the caller will next read the range that directly follows. New records are then
   * buffered for that read.
   */
  readonly isFollowed: boolean;
}

/**
 * Yields the records of a range as blocks. Ends with `undefined` if the log was compacted before
 * the records were read.
 */
export function* readLogBlocks(
  processor: Pick<PartitionProcessor, "log" | "tap">,
  { after, upTo, isFollowed }: LogRange,
): Generator<Uint8Array | undefined> {
  if (isFollowed) processor.tap ??= new LogTap();
  const tap = isFollowed ? processor.tap : undefined;
  const tappedAfter = tap?.after ?? upTo;
  const tapped = tappedAfter < upTo ? tap?.take(upTo) : undefined;
  // The buffered records (the tap) are unusable if they start before the range, as when another
  // node archived the previous range.
  const isUsable = tapped !== undefined && tappedAfter >= after;
  const writer = new ByteWriter();
  const end = isUsable ? tappedAfter : upTo;
  for (let index = after; index < end;) {
    const page = processor.log.read(index, end);
    if (page === undefined) return yield undefined;
    encodeLogEntries(writer, page.entries);
    yield encodeImageBlock(IMAGE_BLOCK_KINDS.records, writer.finish());
    index = page.lastIndex;
  }
  if (isUsable) yield tapped;
}
