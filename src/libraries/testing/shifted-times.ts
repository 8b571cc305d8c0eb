import { ByteReader } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import { COMMAND_TYPES } from "#core/model/index";

/** Members that hold a moment, by the type of the command: when to go on, or to call. */
const TIME_TAGS: ReadonlyMap<number, number> = new Map([
  [COMMAND_TYPES.sleep, 0x08],
  [COMMAND_TYPES.oneWayCall, 0x20],
]);
const HEADER_BYTES = 8;

/**
 * Handlers in other processes go by the real time. Moments that they name are moved by so much as
 * the test server is ahead of it, so that a sleep lasts as long as it was meant to.
 */
export function shiftTimes(frame: Buffer, aheadMs: number): Uint8Array {
  const timeTag = TIME_TAGS.get(frame.readUInt16BE(0));
  if (timeTag === undefined || aheadMs === 0) return frame;
  const body = frame.subarray(HEADER_BYTES);
  const reader = new ByteReader(body);
  const writer = new ByteWriter();
  while (reader.hasMore) {
    const start = reader.position;
    const tag = reader.readTag();
    if (tag !== timeTag) {
      reader.skip(tag);
      writer.writeRaw(body.subarray(start, reader.position));
      continue;
    }
    const timeMs = reader.readUint64();
    writer.varintField(tag, timeMs === 0 ? 0 : timeMs + aheadMs);
  }
  const shifted = writer.finish();
  const header = Buffer.from(frame.subarray(0, HEADER_BYTES));
  header.writeUInt32BE(shifted.length, 4);
  return Buffer.concat([header, shifted]);
}
