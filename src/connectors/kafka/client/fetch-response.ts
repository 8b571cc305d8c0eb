/**
 * Parses a Fetch response and leaves its batches compressed. The library would decompress all of
 * them immediately.
 */
import { createAPI, type Reader } from "@platformatic/kafka";
import type { fetchV17 } from "@platformatic/kafka/apis";

const FETCH_KEY = 1;
/** The first version of the Fetch request that has each feature. */
export const FETCH_FEATURE_VERSIONS = {
  logStart: 5,
  session: 7,
  replica: 11,
  compact: 12,
  ids: 13,
};

export interface PartitionFetchResponse {
  readonly partition: number;
  readonly errorCode: number;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly aborted: readonly { readonly producerId: bigint; readonly firstOffset: number }[];
  /** The raw record batches. The last batch may be truncated. */
  readonly batches: Buffer;
}

/** A Fetch response for a single topic. */
export interface FetchResponse {
  readonly errorCode: number;
  readonly parts: readonly PartitionFetchResponse[];
}

export function createFetchCodec(version: number, createRequest: typeof fetchV17.createRequest) {
  const isCompact = version >= FETCH_FEATURE_VERSIONS.compact;
  const parse = (_id: number, _key: number, _version: number, reader: Reader) =>
    readResponse(reader, version);
  return createAPI(FETCH_KEY, version, createRequest, parse, isCompact, isCompact);
}

function readResponse(reader: Reader, version: number): FetchResponse {
  const isCompact = version >= FETCH_FEATURE_VERSIONS.compact;
  const list = <Item>(read: () => Item) => reader.readArray(read, isCompact, isCompact);
  const offset = () => Number(reader.readInt64());
  const readPart = (): PartitionFetchResponse => {
    const [partition, errorCode] = [reader.readInt32(), reader.readInt16()];
    const [highWatermark, lastStableOffset] = [offset(), offset()];
    if (version >= FETCH_FEATURE_VERSIONS.logStart) reader.readInt64();
    const aborted = list(() => ({ producerId: reader.readInt64(), firstOffset: offset() }));
    if (version >= FETCH_FEATURE_VERSIONS.replica) reader.readInt32();
    const batches = reader.readBytes(isCompact);
    return { partition, errorCode, highWatermark, lastStableOffset, aborted, batches };
  };
  // Skip the throttle time.
  reader.readInt32();
  const [errorCode = 0] =
    version >= FETCH_FEATURE_VERSIONS.session ? [reader.readInt16(), reader.readInt32()] : [];
  const [parts = []] = list(() => {
    if (version >= FETCH_FEATURE_VERSIONS.ids) reader.readUUID();
    else reader.readString(isCompact);
    return list(readPart);
  });
  return { errorCode, parts };
}
