/**
 * Codecs of persisted records, declared once per type, in protobuf's wire format.
 *
 * A declaration names each field with its number; numbers are never reused. Reading tolerates
 * unknown fields, so an older build reads what a newer one added. Tagged unions use the number of
 * their case as the field number of a nested message.
 */
import { ByteReader, WireFormatError } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { compileMessageCodec, compileUnionCodec, type PrimitiveWireType } from "./compile-codec.ts";

/** Writes and reads values of one type in protobuf's wire format. */
export interface Codec<T> {
  readonly wireType: 0 | 1 | 2;
  /**
   * Set for primitive types, which generated code writes and reads directly with `ByteWriter` and
   * `ByteReader` instead of calling this codec.
   */
  readonly primitive?: PrimitiveWireType;
  write(writer: ByteWriter, value: T): void;
  read(reader: ByteReader): T;
}

/** A numbered field of a message: when it is written, and its value when it is absent. */
export interface Field<T> {
  readonly number: number;
  /**
   * When the field is written: "optional" unless it is undefined, "plain" unless it has its initial
   * value, and "repeated" once for each list item.
   */
  readonly presence: "always" | "optional" | "plain" | "repeated";
  /** The codec of the value, or of each list item. Undefined for a property that is not written. */
  readonly codec: Pick<Codec<unknown>, "wireType" | "primitive"> | undefined;
  initial(): T;
  /**
   * Exists only for the type checker, which then rejects an optional property that is declared as a
   * required field.
   */
  readonly accepts?: (value: T) => void;
}

/** Unsigned safe integer. */
export const uint: Codec<number> = {
  wireType: 0,
  primitive: "uint",
  write: (writer, value) => writer.writeVarint(value),
  read: (reader) => reader.readVarint(),
};

export const bool: Codec<boolean> = {
  wireType: 0,
  write: (writer, value) => writer.writeVarint(value ? 1 : 0),
  read: (reader) => reader.readVarint() !== 0,
};

/** UTF-8 string. */
export const string: Codec<string> = {
  wireType: 2,
  primitive: "string",
  write: (writer, value) => writer.writeString(value),
  read: (reader) => reader.readString(),
};

/** The codec of a byte array. Reading may return a view of the source buffer. */
export const bytes: Codec<Uint8Array> = {
  wireType: 2,
  primitive: "bytes",
  write: (writer, value) => writer.writeBytes(value),
  read: (reader) => reader.readBytes(),
};

/**
 * Returns the string codec, typed for a branded string or a union of strings. It validates nothing,
 * so values must be validated before they are written.
 */
export function narrowedString<T extends string>(): Codec<T> {
  return string as unknown as Codec<T>;
}

/**
 * Creates the codec of a string enum, which is stored as the index in `words`. Add new words only
 * at the end.
 */
export function stringEnum<const T extends string>(...words: readonly T[]): Codec<T> {
  const positions = new Map(words.map((item, position) => [item, position]));
  return {
    wireType: 0,
    write: (writer, value) => writer.writeVarint(positions.get(value) as number),
    read: (reader) => {
      const value = words[reader.readVarint()];
      if (value === undefined) throw new WireFormatError("A word is outside its list");
      return value;
    },
  };
}

/**
 * A field that is always written. It must be present when read, unless `initial` gives a default.
 */
export function field<T>(number: number, codec: Codec<T>, initial?: T): Field<T> {
  return { number, presence: "always", codec, initial: () => initial as T };
}

/** A field with protobuf's default behaviour: the empty value `initial` is not written. */
export function omittedIfEmpty<T>(number: number, codec: Codec<T>, initial: T): Field<T> {
  return { number, presence: "plain", codec, initial: () => initial };
}

/** A field that is left out when undefined. */
export function optional<T>(number: number, codec: Codec<T>): Field<T | undefined> {
  return { number, presence: "optional", codec, initial: () => undefined };
}

/** A list; an empty one takes no bytes. */
export function repeated<T>(number: number, codec: Codec<T>): Field<readonly T[]> {
  return { number, presence: "repeated", codec, initial: () => [] };
}

/** Declares the fields of a message; property order is the order of the declaration. */
export function message<T extends object>(fields: { [K in keyof T]-?: Field<T[K]> }): Codec<T> {
  return compileMessageCodec(fields as Readonly<Record<string, Field<unknown>>>);
}

/**
 * Declares a message whose unknown fields are preserved, even in a copy made by spreading. Use it
 * for data that nodes of different versions read, change and write back.
 */
export function preservingMessage<T extends object>(
  fields: { [K in keyof T]-?: Field<T[K]> },
): Codec<T> {
  return compileMessageCodec(fields as Readonly<Record<string, Field<unknown>>>, true);
}

/** A case of a union: its field number, and the codec of its fields other than `kind`. */
export interface Variant<T> {
  readonly number: number;
  codecOf(kind: string): Codec<T>;
}

/** Declares a case of a union by its fields, apart from `kind`. */
export function variant<T extends { readonly kind: string }>(
  number: number,
  fields: { [K in Exclude<keyof T, "kind">]-?: Field<T[K]> },
): Variant<T> {
  return { number, codecOf: (kind) => compileMessageCodec({ kind: constant(kind), ...fields }) };
}

/**
 * Declares a case of a union whose unknown fields are preserved, for use inside a
 * `preservingMessage` message.
 */
export function preservingVariant<T extends { readonly kind: string }>(
  number: number,
  fields: { [K in Exclude<keyof T, "kind">]-?: Field<T[K]> },
): Variant<T> {
  return {
    number,
    codecOf: (kind) => compileMessageCodec({ kind: constant(kind), ...fields }, true),
  };
}

function constant(kind: string): Field<unknown> {
  return { number: 0, presence: "always", codec: undefined, initial: () => kind };
}

/** A union discriminated by `kind`. */
export function union<T extends { readonly kind: string }>(
  cases: { [K in T["kind"]]: Variant<Extract<T, { readonly kind: K }>> },
): Codec<T> {
  const entries = Object.entries(cases) as [string, Variant<T>][];
  return compileUnionCodec(
    entries.map(([kind, { number, codecOf }]) => [kind, number, codecOf(kind)]),
  );
}

/** A pair, written as a message with the fields 1 and 2. */
export function pair<A, B>(first: Codec<A>, second: Codec<B>): Codec<readonly [A, B]> {
  const codec = message<{ readonly a: A; readonly b: B }>({
    a: field(1, first),
    b: field(2, second),
  });
  return {
    wireType: 2,
    write: (writer, [a, b]) => codec.write(writer, { a, b }),
    read: (reader) => {
      const { a, b } = codec.read(reader);
      return [a, b];
    },
  };
}

/** Creates a codec at its first use, so that a declaration can refer to itself. */
export function lazyCodec<T>(make: () => Codec<T>): Codec<T> {
  let made: Codec<T> | undefined;
  const codec = () => {
    made ??= make();
    return made;
  };
  return {
    wireType: 2,
    write: (writer, value) => codec().write(writer, value),
    read: (reader) => codec().read(reader),
  };
}

// These writers are reused, and only in this file. An encoding that fails halfway leaves its
// beginning in the buffer, where it would precede the next message. So each message starts with
// `cutTo(0)`.
const ownedWriter = new ByteWriter(64 * 1024);
const sharingWriter = new ByteWriter(64 * 1024);

/** Encodes one value; the caller owns the result. */
export function encode<T>(codec: Codec<T>, value: T): Uint8Array {
  codec.write(ownedWriter.cutTo(0), value);
  return ownedWriter.finish();
}

/** Encodes one value after a tag that identifies its type. The caller owns the result. */
export function encodeTagged<T>(tag: number, codec: Codec<T>, value: T): Uint8Array {
  ownedWriter.cutTo(0).writeVarint(tag);
  codec.write(ownedWriter, value);
  return ownedWriter.finish();
}

/**
 * Encodes one value into memory that is shared with other results. This is faster than `encode`,
 * but meant for short-lived results: keeping one retains up to 64 KiB.
 */
export function encodeToSharedChunk<T>(codec: Codec<T>, value: T): Uint8Array {
  codec.write(sharingWriter.cutTo(0), value);
  return sharingWriter.finishShared();
}

/** Decodes one value; byte fields may be views of `source`. Throws `WireFormatError`. */
export function decode<T>(codec: Codec<T>, source: Uint8Array): T {
  return codec.read(new ByteReader(source));
}
