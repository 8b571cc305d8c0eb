import { ByteWriter } from "#base/byte-writer";
import { BLOCKS, blockOf } from "#runtime/partition-store/index";
import type { PartitionProcessor } from "../processor.ts";
import { writeEntries } from "./log-blocks.ts";
import { LogTap } from "./log-tap.ts";

export interface LogRange {
  readonly after: number;
  /** Is applied. */
  readonly upTo: number;
  /** The next range will begin where this one ends. */
  readonly isFollowed: boolean;
}

/**
 * The records of a range as blocks. It ends with `undefined` where the log was cut before the
 * records were read.
 */
export function* readLog(
  processor: Pick<PartitionProcessor, "log" | "tap">,
  { after, upTo, isFollowed }: LogRange,
): Generator<Uint8Array | undefined> {
  if (isFollowed) processor.tap ??= new LogTap();
  const tap = isFollowed ? processor.tap : undefined;
  const tappedAfter = tap?.after ?? upTo;
  const tapped = tappedAfter < upTo ? tap?.take(upTo) : undefined;
  // A tap that begins earlier was not asked for a range that another node has archived.
  const isUsable = tapped !== undefined && tappedAfter >= after;
  const writer = new ByteWriter();
  const end = isUsable ? tappedAfter : upTo;
  for (let index = after; index < end; ) {
    const page = processor.log.read(index, end);
    if (page === undefined) return yield undefined;
    writeEntries(writer, page.entries);
    yield blockOf(BLOCKS.records, writer.finish());
    index = page.lastIndex;
  }
  if (isUsable) yield tapped;
}
