/** Where the messages of the service protocol have contents of users, and how to exchange them. */
import { BRIEF_BYTES_MAX, briefBytes } from "#base/brief-bytes";
import { ByteReader } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import {
  contentPlacesOf,
  type Failure,
  failureSize,
  type Header,
  readFailure,
  readStringPair,
  readValue,
  valueSize,
  writeFailure,
  writeStringPair,
  writeValue,
} from "#core/model/index";

/** What contents become. */
export interface ContentChange {
  value(content: Uint8Array): Uint8Array;
  failure(failure: Failure): Failure;
  header(header: Header): Header;
}

/** A message with other contents. */
export interface ChangedMessage {
  readonly body: Uint8Array;
  /** The new value, as a view of the body; undefined if there is none. */
  readonly value: Uint8Array | undefined;
  readonly failure: Failure | undefined;
}

const writer = new ByteWriter();

/** The same message with other contents; all other bytes stay, in their order. */
export function changeContents(
  type: number,
  body: Uint8Array,
  change: ContentChange,
): ChangedMessage {
  const places = contentPlacesOf(type);
  if (places === undefined) return { body, value: undefined, failure: undefined };
  const reader = new ByteReader(body);
  writer.cutTo(0);
  let copiedTo = 0;
  let value: { readonly end: number; readonly length: number } | undefined;
  let failure: Failure | undefined;
  while (reader.hasMore) {
    const start = reader.position;
    const tag = reader.readTag();
    if (tag === places.value || tag === places.bytes) {
      const isRaw = tag === places.bytes;
      const content = change.value(isRaw ? reader.readBytes() : readValue(reader));
      writer.writeRaw(body.subarray(copiedTo, start));
      if (isRaw) writer.bytesField(tag, content);
      else {
        writer.varintField(tag, valueSize(content));
        writeValue(writer, content);
      }
      value = { end: writer.length, length: content.length };
    } else if (tag === places.failure) {
      failure = change.failure(readFailure(reader));
      writer.writeRaw(body.subarray(copiedTo, start));
      writer.varintField(tag, failureSize(failure));
      writeFailure(writer, failure);
    } else if (tag === places.header) {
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

/** A short message shares its memory: a view of an array that has its own is slow to make. */
function finish(): Uint8Array {
  if (writer.length > BRIEF_BYTES_MAX) return writer.finish();
  const bytes = briefBytes(writer.length);
  bytes.set(writer.written);
  return bytes;
}
