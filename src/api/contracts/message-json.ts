/**
 * Converts messages to JSON and back, including the cases in which the protobuf library alone would
 * lose or refuse data.
 */
import {
  create,
  createRegistry,
  type DescMessage,
  type FileRegistry,
  fromJson,
  type JsonValue,
  type Message,
  type Registry,
  ScalarType,
  toJson,
} from "@bufbuild/protobuf";
import {
  file_google_protobuf_any,
  file_google_protobuf_duration,
  file_google_protobuf_empty,
  file_google_protobuf_field_mask,
  file_google_protobuf_struct,
  file_google_protobuf_timestamp,
  file_google_protobuf_wrappers,
} from "@bufbuild/protobuf/wkt";
import { decodeText } from "#base/decode-text";
import { JsonText, mayHaveLongNumbers, parseJsonWithLongNumbers } from "#base/json-text";
import { shortestFloat } from "#base/shortest-float";
import { FieldMaskConverter } from "./plain-masks.ts";
import { type JsonTransform, needsNoJsonTransform, transformMessageJson } from "./walk-json.ts";

/** An `Any` may hold these well-known types, whether or not a file imports them. */
const KNOWN_TO_ALL = [
  file_google_protobuf_any,
  file_google_protobuf_duration,
  file_google_protobuf_empty,
  file_google_protobuf_field_mask,
  file_google_protobuf_struct,
  file_google_protobuf_timestamp,
  file_google_protobuf_wrappers,
];

/** Reads and prints the messages of a contract as proto3 JSON. */
export class ProtobufJsonConverter {
  readonly #types: Registry;
  readonly #printed: JsonTransform;
  readonly #read: JsonTransform;

  /** @param registry the types, with field masks rewritten by `withPlainFieldMasks` */
  constructor(registry: FileRegistry) {
    this.#types = createRegistry(...KNOWN_TO_ALL, registry);
    const masks = new FieldMaskConverter(registry);
    this.#printed = { value: printNumber, mask: (json) => masks.toText(json) };
    this.#read = { value: readNumber, mask: (json) => masks.fromText(json) };
  }

  /** Returns a message as a JSON value, to be printed with `printJson`. */
  print(type: DescMessage, message: Message): JsonValue {
    const json = toJson(type, message, { alwaysEmitImplicit: true, registry: this.#types });
    if (needsNoJsonTransform(type)) return json;
    return transformMessageJson(type, json, { change: this.#printed, types: this.#types });
  }

  /**
   * Parses a message from JSON. Empty input and null give an empty message, since a handler may
   * return nothing.
   *
   * @throws Error if the JSON does not fit the message type
   */
  read(type: DescMessage, bytes: Uint8Array): Message {
    const text = decodeText(bytes);
    const isNothing = /^\s*(?:null\s*)?$/.test(text);
    if (isNothing && type.typeName !== "google.protobuf.Value") return create(type);
    const json = isNothing ? null : (parseJsonWithLongNumbers(text) as JsonValue);
    const isFitting = needsNoJsonTransform(type) && !mayHaveLongNumbers(text);
    const fitting = isFitting
      ? json
      : transformMessageJson(type, json, { change: this.#read, types: this.#types });
    return fromJson(type, fitting, { registry: this.#types });
  }
}

function printNumber(json: JsonValue, scalar: ScalarType | undefined): JsonValue {
  if (typeof json !== "number") return json;
  // `JSON.stringify` prints -0 as 0, so pass it as raw text, which `printJson` keeps.
  if (Object.is(json, -0)) return new JsonText("-0") as unknown as JsonValue;
  return scalar === ScalarType.FLOAT ? shortestFloat(json) : json;
}

/**
 * Prepares a JSON number that was kept as text for the protobuf library. A typed field gets the
 * text, which loses no digits. A `google.protobuf.Value` gets a number, since it would store the
 * text as a string.
 */
function readNumber(json: JsonValue, scalar: ScalarType | undefined): JsonValue {
  if (!((json as unknown) instanceof JsonText)) return json;
  const { text } = json as unknown as JsonText;
  if (scalar !== undefined) return text;
  if (Number.isFinite(Number(text))) return Number(text);
  throw new Error(`${text} is beyond the numbers that a google.protobuf.Value can have`);
}
