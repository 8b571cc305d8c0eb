/**
 * Generates a write and a read function for each type that is declared with `wire-codec.ts`.
 *
 * A generic function that loops over the fields of any message sees hundreds of object shapes, so
 * V8 cannot optimize it: every access is a property lookup. A generated function sees one shape and
 * fixed callees. It is compiled at its first call, from source text that contains only the names
 * and numbers of the declaration.
 */
import type { ByteReader } from "./byte-reader.ts";
import { WireFormatError } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";
import type { Codec, Field } from "./wire-codec.ts";

type Write = (writer: ByteWriter, value: unknown) => void;
type Read = (reader: ByteReader) => unknown;

/** The values that a generated function's source refers to, by name. */
type Scope = Readonly<Record<string, unknown>>;

/** Source text that writes and reads primitive values. `w` is the writer, and `r` the reader. */
const PRIMITIVES = {
  uint: { write: (value: string) => `w.writeVarint(${value});`, read: "r.readVarint()" },
  string: { write: (value: string) => `w.writeString(${value});`, read: "r.readString()" },
  bytes: { write: (value: string) => `w.writeBytes(${value});`, read: "r.readBytes()" },
};

/** Name of a type that is written and read without calling a codec. */
export type PrimitiveWireType = keyof typeof PRIMITIVES;

/** A field of a message, with the variable names of its codec and value in the generated source. */
interface CompiledField {
  readonly name: string;
  readonly field: Field<unknown>;
  readonly codecName: string;
  readonly valueName: string;
}

/**
 * The property under which a decoded message keeps the fields that only a newer version knows.
 * Spreading the message copies it too.
 */
const UNKNOWN = Symbol("unknown fields");

/**
 * Creates the codec of a message. Decoded objects have their properties in declaration order.
 * @param keepsUnknown whether to keep fields that only a newer version knows, and write them back
 */
export function compileMessageCodec<T>(
  fields: Readonly<Record<string, Field<unknown>>>,
  keepsUnknown = false,
): Codec<T> {
  const compiledFields = Object.entries(fields).map(([name, field], i) => ({
    name,
    field,
    codecName: `codec${i}`,
    valueName: `value${i}`,
  }));
  const codecs = compiledFields.map(({ codecName, field }) => [codecName, field.codec]);
  const initials = compiledFields.map(({ valueName, field }) => [
    `${valueName}Initial`,
    field.initial,
  ]);
  const named = Object.fromEntries([...codecs, ...initials]);
  const scope = { ...named, UNKNOWN, fail, failIncomplete } as Scope;
  return compileLater(scope, () => ({
    write: messageWriter(compiledFields, keepsUnknown),
    read: messageReader(compiledFields, keepsUnknown),
  }));
}

/** Creates the codec of a union from the kind, field number and codec of each case. */
export function compileUnionCodec<T>(
  cases: readonly (readonly [kind: string, number: number, codec: Codec<T>])[],
): Codec<T> {
  const codecs = cases.map(([, number, codec]) => [`codec${number}`, codec]);
  const scope = { ...Object.fromEntries(codecs), fail } as Scope;
  return compileLater(scope, () => ({ write: unionWriter(cases), read: unionReader(cases) }));
}

/**
 * Creates a codec whose functions are compiled at their first call, and called directly from then
 * on.
 */
function compileLater<T>(
  scope: Scope,
  textOf: () => { readonly write: string; readonly read: string },
): Codec<T> {
  const make = (text: string): unknown =>
    new Function(...Object.keys(scope), `"use strict"; return ${text}`)(...Object.values(scope));
  // On its first call, each stub compiles the real function and stores it in `codec`. Copies of
  // `codec` keep calling the stubs, so the stubs check before they compile again.
  const write: Write = (writer, value) => {
    if (codec.write === write) codec.write = make(textOf().write) as Write;
    codec.write(writer, value);
  };
  const read: Read = (reader) => {
    if (codec.read === read) codec.read = make(textOf().read) as Read;
    return codec.read(reader);
  };
  const codec = { wireType: 2 as const, write, read };
  return codec as unknown as Codec<T>;
}

function messageWriter(compiledFields: readonly CompiledField[], keepsUnknown: boolean): string {
  const lines = compiledFields.map((compiledField) =>
    writeField(compiledField, `value[${JSON.stringify(compiledField.name)}]`),
  );
  if (keepsUnknown) lines.push("for (const field of value[UNKNOWN] ?? []) w.writeRaw(field);");
  return `(w, value) => { const mark = w.beginLength(); ${lines.join("\n")} w.endLength(mark); }`;
}

function writeField({ field, codecName, valueName }: CompiledField, value: string): string {
  const { presence, codec, number } = field;
  if (codec === undefined) return "";
  const tag = `w.writeVarint(${number * 8 + codec.wireType});`;
  const write = (item: string): string => {
    const { primitive } = codec;
    const call = `${codecName}.write(w, ${item});`;
    return `${tag} ${primitive === undefined ? call : PRIMITIVES[primitive].write(item)}`;
  };
  if (presence === "always") return write(value);
  if (presence === "plain") {
    const isBytes = codec.primitive === "bytes";
    const isThere = isBytes ? `.length > 0` : ` !== ${JSON.stringify(field.initial())}`;
    return `if (${value}${isThere}) { ${write(value)} }`;
  }
  if (presence === "repeated") return `for (const item of ${value}) { ${write("item")} }`;
  return `const ${valueName} = ${value}; if (${valueName} !== undefined) { ${write(valueName)} }`;
}

function messageReader(compiledFields: readonly CompiledField[], keepsUnknown: boolean): string {
  const initials = compiledFields.map(
    ({ valueName }) => `let ${valueName} = ${valueName}Initial();`,
  );
  const properties = compiledFields.map(
    ({ name, valueName }) => `${JSON.stringify(name)}: ${valueName}`,
  );
  const required = compiledFields.filter(({ field }) => field.presence === "always" && field.codec);
  const isIncomplete = required.map(({ valueName }) => `${valueName} === undefined`).join(" || ");
  const keep = "(unknown ??= []).push(r.readSince(start).slice());";
  const value = `{ ${properties.join(", ")} }`;
  return `(r) => {
    const outerEnd = r.enter();
    ${initials.join("\n")}
    ${keepsUnknown ? "let unknown;" : ""}
    while (r.hasMore) {
      ${keepsUnknown ? "const start = r.position;" : ""}
      const tag = r.readVarint();
      switch (tag) {
        ${compiledFields.map(readField).join("\n")}
        default: r.skip(tag); ${keepsUnknown ? keep : ""}
      }
    }
    r.leave(outerEnd);
    ${isIncomplete && `if (${isIncomplete}) failIncomplete(${value});`}
    ${keepsUnknown ? `if (unknown !== undefined) return { ...${value}, [UNKNOWN]: unknown };` : ""}
    return ${value};
  }`;
}

function readField({ field, codecName, valueName }: CompiledField): string {
  const { presence, codec, number } = field;
  if (codec === undefined) return "";
  const { primitive } = codec;
  const read = primitive === undefined ? `${codecName}.read(r)` : PRIMITIVES[primitive].read;
  const take = presence === "repeated" ? `${valueName}.push(${read})` : `${valueName} = ${read}`;
  return `case ${number * 8 + codec.wireType}: ${take}; break;`;
}

function unionWriter(cases: readonly (readonly [string, number, unknown])[]): string {
  const lines = cases.map(
    ([kind, number]) =>
      `case ${JSON.stringify(kind)}: ` +
      `w.writeVarint(${number * 8 + 2}); codec${number}.write(w, value); break;`,
  );
  return `(w, value) => {
    const mark = w.beginLength();
    switch (value.kind) { ${lines.join("\n")} default: fail("A union has no such case"); }
    w.endLength(mark);
  }`;
}

function unionReader(cases: readonly (readonly [string, number, unknown])[]): string {
  const lines = cases.map(
    ([, number]) => `case ${number * 8 + 2}: value = codec${number}.read(r); break;`,
  );
  return `(r) => {
    const outerEnd = r.enter();
    let value;
    switch (r.readVarint()) {
      ${lines.join("\n")}
      default: fail("A union holds an unknown case");
    }
    if (r.hasMore) fail("A union holds one case");
    r.leave(outerEnd);
    return value;
  }`;
}

/**
 * Throws for a message that lacks a required field. The error lists the fields that were present,
 * since optional fields may be missing too.
 */
function failIncomplete(properties: Readonly<Record<string, unknown>>): never {
  const names = Object.keys(properties);
  const found = names.filter((name) => properties[name] !== undefined);
  fail(`A message of ${names.join(", ")} has only ${found.join(", ") || "none of them"}`);
}

function fail(message: string): never {
  throw new WireFormatError(message);
}
