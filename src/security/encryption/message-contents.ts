/** Replaces the user contents in messages of the service protocol. */

import { ByteReader } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import { allocatePooledBytes, POOLED_BYTES_MAX } from "#base/pooled-bytes";
import {
  contentTagsOf,
  type Failure,
  failureSize,
  type Header,
  readFailure,
  readStringPair,
  readValueMessage,
  valueMessageSize,
  writeFailure,
  writeStringPair,
  writeValueMessage,
} from "#core/model/index";

/** The functions that transform each kind of user content. */
export interface ContentTransform {
  value(content: Uint8Array): Uint8Array;
  failure(failure: Failure): Failure;
  header(header: Header): Header;
}

/** A message whose contents were replaced. */
export interface TransformedMessage {
  readonly body: Uint8Array;
  /** The new value as a view of `body`, or undefined if the message has no value. */
  readonly value: Uint8Array | undefined;
  readonly failure: Failure | undefined;
}

const writer = new ByteWriter();

/** Returns the message with its contents replaced. All other bytes are kept, in order. */
export function transformContents(
  type: number,
  body: Uint8Array,
  change: ContentTransform,
): TransformedMessage {
  const fields = contentTagsOf(type);
  if (fields === undefined) return { body, value: undefined, failure: undefined };
  const reader = new ByteReader(body);
  writer.cutTo(0);
  let copiedTo = 0;
  let value: { readonly end: number; readonly length: number } | undefined;
  let failure: Failure | undefined;
  while (reader.hasMore) {
    const start = reader.position;
    const tag = reader.readTag();
    if (tag === fields.value || tag === fields.bytes) {
      const isRaw = tag === fields.bytes;
      const content = change.value(isRaw ? reader.readBytes() : readValueMessage(reader));
      writer.writeRaw(body.subarray(copiedTo, start));
      if (isRaw) writer.bytesField(tag, content);
      else {
        writer.varintField(tag, valueMessageSize(content));
        writeValueMessage(writer, content);
      }
      value = { end: writer.length, length: content.length };
    } else if (tag === fields.failure) {
      failure = change.failure(readFailure(reader));
      writer.writeRaw(body.subarray(copiedTo, start));
      writer.varintField(tag, failureSize(failure));
      writeFailure(writer, failure);
    } else if (tag === fields.header) {
      const header = change.header(readStringPair(reader));
      writer.writeRaw(body.subarray(copiedTo, start));
      writeStringPair(writer, tag, header);
    } else {
      reader.skip(tag);
      continue;
    }
    copiedTo = reader.position;
  }
  if (copiedTo === 0) return { body, value: undefined, failure: undefined };
  writer.writeRaw(body.subarray(copiedTo));
  const changed = finish();
  return {
    body: changed,
    value: value && changed.subarray(value.end - value.length, value.end),
    failure,
  };
}

/**
 * Returns the written message. A short message is copied into a pooled buffer, since it is slow to
 * create a view of an array that has its own buffer.
 */
function finish(): Uint8Array {
  if (writer.length > POOLED_BYTES_MAX) return writer.finish();
  const bytes = allocatePooledBytes(writer.length);
  bytes.set(writer.written);
  return bytes;
}
