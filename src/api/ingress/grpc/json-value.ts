/** Converts between JSON and the message `google.protobuf.Value`. */
import { ByteReader, WireFormatError } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import { decodeText } from "#base/decode-text";

/** Maximum nesting depth, which is the default of protobuf's own parsers. */
const DEPTH_MAX = 100;

/** Tags of `Value`: field number and wire type. */
const NULL = tag(1, 0);
const NUMBER = tag(2, 1);
const STRING = tag(3, 2);
const BOOL = tag(4, 0);
const STRUCT = tag(5, 2);
const LIST = tag(6, 2);
/**
 * Protobuf tags. `ITEM` marks an element of a `Struct` or `ListValue`, and the next two mark the
 * key and value of a `Struct` entry.
 */
const ITEM = tag(1, 2);
const ENTRY_KEY = tag(1, 2);
const ENTRY_VALUE = tag(2, 2);

function tag(field: number, wireType: number): number {
  return field * 8 + wireType;
}

const writer = new ByteWriter();
const double = new Uint8Array(8);
const doubleView = new DataView(double.buffer);

/**
 * Encodes a JSON text as a `Value`. Empty input becomes null.
 *
 * @throws SyntaxError if the text is not JSON
 * @throws WireFormatError if it is nested too deeply for clients to read
 */
export function jsonToProtobufValue(json: Uint8Array): Uint8Array {
  const value: unknown = json.length === 0 ? null : JSON.parse(decodeText(json));
  writer.cutTo(0);
  writeValue(value, 0);
  return writer.finish();
}

function writeValue(value: unknown, depth: number): void {
  requireDepth(depth);
  switch (typeof value) {
    case "string":
      writer.writeVarint(STRING);
      writer.writeString(value);
      return;
    case "number":
      writer.writeVarint(NUMBER);
      doubleView.setFloat64(0, value, true);
      writer.writeRaw(double);
      return;
    case "boolean":
      writer.writeVarint(BOOL);
      writer.writeVarint(value ? 1 : 0);
      return;
    default:
      if (value === null) {
        writer.writeVarint(NULL);
        writer.writeVarint(0);
      } else if (Array.isArray(value)) {
        writeNested(LIST, () => {
          for (const item of value) writeNested(ITEM, () => writeValue(item, depth + 1));
        });
      } else {
        writeNested(STRUCT, () =>
          writeEntries(value as Readonly<Record<string, unknown>>, depth + 1),
        );
      }
  }
}

function writeEntries(object: Readonly<Record<string, unknown>>, depth: number): void {
  for (const [key, item] of Object.entries(object)) {
    writeNested(ITEM, () => {
      writer.writeVarint(ENTRY_KEY);
      writer.writeString(key);
      writeNested(ENTRY_VALUE, () => writeValue(item, depth));
    });
  }
}

function writeNested(fieldTag: number, write: () => void): void {
  writer.writeVarint(fieldTag);
  const mark = writer.beginLength();
  write();
  writer.endLength(mark);
}

/**
 * Decodes a `Value` to JSON text. An empty message gives an empty string.
 *
 * @throws WireFormatError if the message is malformed, or cannot be expressed in JSON
 */
export function protobufValueToJson(message: Uint8Array): string {
  return message.length === 0 ? "" : readValue(message, 0);
}

function requireDepth(depth: number): void {
  if (depth > DEPTH_MAX) throw new WireFormatError(`nested deeper than ${DEPTH_MAX} levels`);
}

function readValue(bytes: Uint8Array, depth: number): string {
  requireDepth(depth);
  const reader = new ByteReader(bytes);
  let text = "null";
  while (reader.position < bytes.length) {
    const fieldTag = reader.readVarint();
    switch (fieldTag) {
      case NULL:
        reader.readVarint();
        text = "null";
        break;
      case NUMBER:
        text = readNumber(reader, bytes);
        break;
      case STRING:
        text = JSON.stringify(reader.readString());
        break;
      case BOOL:
        text = reader.readVarint() === 0 ? "false" : "true";
        break;
      case STRUCT:
        text = `{${readItems(reader.readBytes(), (entry) => readEntry(entry, depth + 1))}}`;
        break;
      case LIST:
        text = `[${readItems(reader.readBytes(), (item) => readValue(item, depth + 1))}]`;
        break;
      default:
        reader.skip(fieldTag);
    }
  }
  return text;
}

function readNumber(reader: ByteReader, bytes: Uint8Array): string {
  const at = bytes.byteOffset + reader.position;
  reader.skip(1);
  const number = new DataView(bytes.buffer, at, 8).getFloat64(0, true);
  if (Number.isFinite(number)) return JSON.stringify(number);
  throw new WireFormatError(`${number} has no form in JSON`);
}

function readItems(bytes: Uint8Array, read: (item: Uint8Array) => string): string {
  const reader = new ByteReader(bytes);
  const items: string[] = [];
  while (reader.position < bytes.length) {
    const fieldTag = reader.readVarint();
    if (fieldTag === ITEM) items.push(read(reader.readBytes()));
    else reader.skip(fieldTag);
  }
  return items.join(",");
}

function readEntry(bytes: Uint8Array, depth: number): string {
  const reader = new ByteReader(bytes);
  let key = "";
  let value = "null";
  while (reader.position < bytes.length) {
    const fieldTag = reader.readVarint();
    if (fieldTag === ENTRY_KEY) key = reader.readString();
    else if (fieldTag === ENTRY_VALUE) value = readValue(reader.readBytes(), depth);
    else reader.skip(fieldTag);
  }
  return `${JSON.stringify(key)}:${value}`;
}
