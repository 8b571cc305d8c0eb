/** Reads `google.rpc.RetryInfo`, with which a gRPC server says when to try again. */
import { ByteReader, decodeUtf8 } from "#base/byte-reader";

/** The tags of the fields, each a number and a wire type. */
const STATUS_DETAILS = (3 << 3) | 2;
const ANY = { typeUrl: (1 << 3) | 2, value: (2 << 3) | 2 };
const RETRY_DELAY = (1 << 3) | 2;
const DURATION = { seconds: 1 << 3, nanos: 2 << 3 };

/** The delay in a `google.rpc.Status`; undefined if it has no `RetryInfo` that can be read. */
export function readRetryDelayMs(status: Uint8Array): number | undefined {
  try {
    const info = partsOf(status, STATUS_DETAILS).find((detail) =>
      decodeUtf8(partOf(detail, ANY.typeUrl)).endsWith("/google.rpc.RetryInfo"),
    );
    if (info === undefined) return undefined;
    const duration = partOf(partOf(info, ANY.value), RETRY_DELAY);
    const count = (tag: number) => fieldsOf(duration, tag, (each) => each.readUint64()).at(-1) ?? 0;
    return Math.ceil(count(DURATION.seconds) * 1_000 + count(DURATION.nanos) / 1e6);
  } catch {
    return undefined;
  }
}

function partOf(message: Uint8Array, tag: number): Uint8Array {
  return partsOf(message, tag).at(-1) ?? new Uint8Array();
}

function partsOf(message: Uint8Array, tag: number): Uint8Array[] {
  return fieldsOf(message, tag, (reader) => reader.readBytes());
}

function fieldsOf<T>(message: Uint8Array, wanted: number, read: (reader: ByteReader) => T): T[] {
  const reader = new ByteReader(message);
  const found: T[] = [];
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === wanted) found.push(read(reader));
    else reader.skip(tag);
  }
  return found;
}
