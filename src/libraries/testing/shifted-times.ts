import { ByteReader } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import { COMMAND_TYPES } from "#core/model/index";

/**
 * The protobuf tag of the timestamp in each command that has one: the time to wake up, or to call.
 */
const TIME_TAGS: ReadonlyMap<number, number> = new Map([
  [COMMAND_TYPES.sleep, 0x08],
  [COMMAND_TYPES.oneWayCall, 0x20],
]);
const HEADER_BYTES = 8;

/**
 * Shifts the timestamp in a handler's command by `aheadMs`. Handlers in other processes use the
 * real time, which is behind the test server's, so their sleeps would otherwise end early.
 */
export function shiftCommandTime(frame: Buffer, aheadMs: number): Uint8Array {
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
