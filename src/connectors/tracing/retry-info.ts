/** Reads `google.rpc.RetryInfo`, with which a gRPC server says when to try again. */
import {
  bytes,
  type Codec,
  decode,
  encode,
  message,
  optional,
  plain,
  repeated,
  string,
  uint,
} from "#base/wire-codec";

const anyCodec = message({
  typeUrl: plain(1, string, ""),
  value: plain(2, bytes, new Uint8Array()),
});
const statusCodec = message({ details: repeated(3, anyCodec) });
const durationCodec = message({ seconds: plain(1, uint, 0), nanos: plain(2, uint, 0) });
const retryInfoCodec = message({ delay: optional(1, durationCodec) });

/** The delay in a `google.rpc.Status`; undefined if it has no `RetryInfo` that can be read. */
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

/** Our codecs expect a length before a message, which protobuf leaves out at the top. */
function decodeBare<T>(codec: Codec<T>, fields: Uint8Array): T {
  return decode(codec, encode(bytes, fields));
}
