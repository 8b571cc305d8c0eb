/** Parses `google.rpc.RetryInfo`, in which a gRPC server says when to retry. */
import {
  bytes,
  type Codec,
  decode,
  encode,
  message,
  omittedIfEmpty,
  optional,
  repeated,
  string,
  uint,
} from "#base/wire-codec";

const anyCodec = message({
  typeUrl: omittedIfEmpty(1, string, ""),
  value: omittedIfEmpty(2, bytes, new Uint8Array()),
});
const statusCodec = message({ details: repeated(3, anyCodec) });
const durationCodec = message({
  seconds: omittedIfEmpty(1, uint, 0),
  nanos: omittedIfEmpty(2, uint, 0),
});
const retryInfoCodec = message({ delay: optional(1, durationCodec) });

/**
 * Returns the retry delay in a `google.rpc.Status`, or undefined if it has no readable `RetryInfo`.
 */
export function readRetryDelayMs(status: Uint8Array): number | undefined {
  try {
    const { details } = decodeBare(statusCodec, status);
    const info = details.find(({ typeUrl }) => typeUrl.endsWith("/google.rpc.RetryInfo"));
    if (info === undefined) return undefined;
    const { seconds = 0, nanos = 0 } = decodeBare(retryInfoCodec, info.value).delay ?? {};
    return Math.ceil(seconds * 1_000 + nanos / 1e6);
  } catch {
    return undefined;
  }
}

/**
 * Decodes a top-level message. Stet's codecs expect a length prefix, which protobuf omits at the
 * top level.
 */
function decodeBare<T>(codec: Codec<T>, fields: Uint8Array): T {
  return decode(codec, encode(bytes, fields));
}
