/** Messages as JSON and back, where the library alone would lose something or refuse it. */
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
import { JsonText, mayHaveLongNumbers, parseLongNumbers } from "#base/json-text";
import { shortestFloat } from "#base/shortest-float";
import { MaskNames } from "./plain-masks.ts";
import { isPlain, type JsonChange, walkJson } from "./walk-json.ts";

/** A message that holds anything may hold these, whether or not a file imports them. */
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
export class MessageJson {
  readonly #types: Registry;
  readonly #printed: JsonChange;
  readonly #read: JsonChange;

  /** @param registry types, with masks as `withPlainMasks` makes them */
  constructor(registry: FileRegistry) {
    this.#types = createRegistry(...KNOWN_TO_ALL, registry);
    const masks = new MaskNames(registry);
    this.#printed = { value: printNumber, mask: (json) => masks.toText(json) };
    this.#read = { value: readNumber, mask: (json) => masks.fromText(json) };
  }

  /** The JSON of a message, for `printJson`. */
  print(type: DescMessage, message: Message): JsonValue {
    const json = toJson(type, message, { alwaysEmitImplicit: true, registry: this.#types });
    if (isPlain(type)) return json;
    return walkJson(type, json, { change: this.#printed, types: this.#types });
  }

  /**
   * Nothing, and null, stand for the message without any field: a handler may return nothing.
   *
   * @throws Error if it does not fit the message
   */
  read(type: DescMessage, bytes: Uint8Array): Message {
    const text = decodeText(bytes);
    const isNothing = /^\s*(?:null\s*)?$/.test(text);
    if (isNothing && type.typeName !== "google.protobuf.Value") return create(type);
    const json = isNothing ? null : (parseLongNumbers(text) as JsonValue);
    const isFitting = isPlain(type) && !mayHaveLongNumbers(text);
    const fitting = isFitting
      ? json
      : walkJson(type, json, { change: this.#read, types: this.#types });
    return fromJson(type, fitting, { registry: this.#types });
  }
}

function printNumber(json: JsonValue, scalar: ScalarType | undefined): JsonValue {
  if (typeof json !== "number") return json;
  // What prints it knows it; `JSON.stringify` makes 0 of it.
  if (Object.is(json, -0)) return new JsonText("-0") as unknown as JsonValue;
  return scalar === ScalarType.FLOAT ? shortestFloat(json) : json;
}

/** Text fits every type of number, but would stay text in a value that can be anything. */
function readNumber(json: JsonValue, scalar: ScalarType | undefined): JsonValue {
  if (!((json as unknown) instanceof JsonText)) return json;
  const { text } = json as unknown as JsonText;
  if (scalar !== undefined) return text;
  if (Number.isFinite(Number(text))) return Number(text);
  throw new Error(`${text} is beyond the numbers that a google.protobuf.Value can have`);
}
