/** Wire form of failures and values inside messages of the service protocol. */
import type { ByteReader } from "#base/byte-reader";
import { type ByteWriter, lengthDelimitedSize, varintSize } from "#base/byte-writer";
import { utf8Length } from "#base/utf8";
import type { Failure } from "../failure.ts";

/** The largest valid failure code. Any larger code is replaced by 500. */
const FAILURE_CODE_MAX = 65535;

/** Size of the body of a Value message. */
export function valueMessageSize(content: Uint8Array): number {
  return content.length === 0 ? 0 : lengthDelimitedSize(content.length);
}

/** Writes the body of a Value message. */
export function writeValueMessage(writer: ByteWriter, content: Uint8Array): void {
  if (content.length > 0) writer.bytesField(0x0a, content);
}

/** Reads a Value message; the content is a view of the source. */
export function readValueMessage(reader: ByteReader): Uint8Array {
  const outerEnd = reader.enter();
  let content: Uint8Array = EMPTY;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) content = reader.readBytes();
    else reader.skip(tag);
  }
  reader.leave(outerEnd);
  return content;
}

const EMPTY = new Uint8Array(0);

/** Size of the body of a Failure message. The stack trace is not sent. */
export function failureSize(failure: Failure): number {
  let size = failure.code === 0 ? 0 : 1 + varintSize(failure.code);
  const messageBytes = utf8Length(failure.message);
  if (messageBytes > 0) size += lengthDelimitedSize(messageBytes);
  for (const [key, value] of failure.metadata ?? []) {
    size += lengthDelimitedSize(stringPairSize(utf8Length(key), utf8Length(value)));
  }
  return size;
}

/** Writes the body of a Failure message. */
export function writeFailure(writer: ByteWriter, failure: Failure): void {
  if (failure.code !== 0) writer.varintField(0x08, failure.code);
  const messageBytes = utf8Length(failure.message);
  if (messageBytes > 0) writer.stringField(0x12, failure.message, messageBytes);
  for (const pair of failure.metadata ?? []) writeStringPair(writer, 0x1a, pair);
}

/** Reads a Failure message. */
export function readFailure(reader: ByteReader): Failure {
  const outerEnd = reader.enter();
  let code = 0;
  let message = "";
  let metadata: [string, string][] | undefined;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x08) code = reader.readUint32();
    else if (tag === 0x12) message = reader.readString();
    else if (tag === 0x1a) {
      metadata ??= [];
      metadata.push(readStringPair(reader));
    } else reader.skip(tag);
  }
  reader.leave(outerEnd);
  return { code: clampFailureCode(code), message, metadata, stacktrace: undefined };
}

/** Returns 500 for an error code above 65535, and any other code unchanged. */
export function clampFailureCode(code: number): number {
  return code > FAILURE_CODE_MAX ? 500 : code;
}

/**
 * Returns the encoded size of a protobuf message with two string fields, such as a header or a
 * metadata entry.
 */
function stringPairSize(firstBytes: number, secondBytes: number): number {
  return (
    (firstBytes === 0 ? 0 : lengthDelimitedSize(firstBytes)) +
    (secondBytes === 0 ? 0 : lengthDelimitedSize(secondBytes))
  );
}

/** Writes a field that is a message with two strings. */
export function writeStringPair(
  writer: ByteWriter,
  tag: number,
  pair: readonly [string, string],
): void {
  const firstBytes = utf8Length(pair[0]);
  const secondBytes = utf8Length(pair[1]);
  writer.varintField(tag, stringPairSize(firstBytes, secondBytes));
  if (firstBytes > 0) writer.stringField(0x0a, pair[0], firstBytes);
  if (secondBytes > 0) writer.stringField(0x12, pair[1], secondBytes);
}

/** Reads a message with two strings. */
export function readStringPair(reader: ByteReader): [string, string] {
  reader.countObject();
  const outerEnd = reader.enter();
  let first = "";
  let second = "";
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) first = reader.readString();
    else if (tag === 0x12) second = reader.readString();
    else reader.skip(tag);
  }
  reader.leave(outerEnd);
  return [first, second];
}
