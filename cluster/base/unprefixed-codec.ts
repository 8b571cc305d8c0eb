/**
 * Encodes and decodes messages without a length prefix. Codecs write each message after its length,
 * as for a nested message, but protocols with their own framing, such as gRPC, do not expect that.
 */
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { type Codec, decode, encode } from "./wire-codec.ts";

/** The most bytes that a length prefix takes. */
const LENGTH_BYTES_MAX = 10;

/** Encodes a message without its length. */
export function encodeUnprefixed<T>(codec: Codec<T>, value: T): Uint8Array {
  const encoded = encode(codec, value);
  const reader = new ByteReader(encoded);
  reader.readVarint();
  return encoded.subarray(reader.position);
}

/** Decodes a message without its length. @throws WireFormatError */
export function decodeUnprefixed<T>(codec: Codec<T>, source: Uint8Array): T {
  const writer = new ByteWriter(source.length + LENGTH_BYTES_MAX);
  writer.writeBytes(source);
  return decode(codec, writer.detach(0));
}
