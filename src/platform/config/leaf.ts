import { z } from "zod";
import { formatDuration } from "#base/duration";
import { formatByteSize, parseByteSize } from "./byte-size.ts";
import { parseDurationMs } from "./duration.ts";
import { ValueError } from "./value-error.ts";

/** The longest folder name that file systems allow. */
const FOLDER_NAME_MAX = 255;

// The codec for one kind of configuration value. Decoding reads the values in files, variables and
// flags, and encoding prints them for `--dump-config`. Variables and flags are strings, so every
// kind accepts strings.

export type SettingCodec<T> = z.ZodCodec<z.ZodUnknown, z.ZodType<T>>;

/** A human-readable description of the values that each codec accepts. */
const ACCEPTED = new WeakMap<z.ZodType, string>();

/** Describes the values that a key accepts, such as `a duration of at least 10ms`. */
export function describeAcceptedValues(schema: z.ZodType): string {
  const isWrapped = schema instanceof z.ZodDefault || schema instanceof z.ZodOptional;
  return isWrapped
    ? describeAcceptedValues(schema.unwrap() as z.ZodType)
    : (ACCEPTED.get(schema) ?? "");
}

interface Bounds {
  readonly min?: number;
  readonly max?: number;
}

/** A duration, decoded to milliseconds. */
export function duration(bounds: Bounds = {}): SettingCodec<number> {
  return settingCodec(
    describeRange("a duration", bounds, formatDuration),
    (value) => within(parseDurationMs(value), value, bounds, formatDuration),
    formatDuration,
  );
}

/** An amount of memory or disk space, decoded to bytes. */
export function byteSize(bounds: Bounds = {}): SettingCodec<number> {
  return settingCodec(
    describeRange("a size", bounds, formatByteSize),
    (value) => within(parseByteSize(value), value, bounds, formatByteSize),
    formatByteSize,
  );
}

export function integer(bounds: Bounds = {}, expected = "a whole number"): SettingCodec<number> {
  return settingCodec(describeRange("a whole number", bounds, String), (value) => {
    const number = toNumber(value);
    if (!Number.isSafeInteger(number)) throw new ValueError(expected, value);
    return within(number, value, bounds, String);
  });
}

export function decimal(bounds: Bounds = {}): SettingCodec<number> {
  return settingCodec(describeRange("a number", bounds, String), (value) => {
    const number = toNumber(value);
    if (!Number.isFinite(number)) throw new ValueError("a number", value);
    return within(number, value, bounds, String);
  });
}

/** A whole number, or the word `unlimited`, which is decoded to `Infinity`. */
export function integerOrUnlimited(bounds: Bounds = {}): SettingCodec<number> {
  const bounded = integer(bounds, 'a whole number or "unlimited"');
  return settingCodec(
    `${describeAcceptedValues(bounded)}, or unlimited`,
    (value) => (value === "unlimited" ? Number.POSITIVE_INFINITY : bounded.parse(value)),
    (value) => (value === Number.POSITIVE_INFINITY ? "unlimited" : value),
  );
}

/** A whole number, or the word `auto`. */
export function integerOrAuto(bounds: Bounds = {}): SettingCodec<number | "auto"> {
  const bounded = integer(bounds, 'a whole number or "auto"');
  return settingCodec(`${describeAcceptedValues(bounded)}, or auto`, (value) =>
    value === "auto" ? value : bounded.parse(value),
  );
}

/**
 * A name that is also used for a folder: it has no control characters, and its encoding by
 * `encodeFolderName` must be short enough.
 */
export function folderNameSetting(): SettingCodec<string> {
  const accepted = "a text without control characters, short enough for the name of a folder";
  return settingCodec(accepted, (value) => {
    const isName = typeof value === "string" && /^[^\p{C}]+$/u.test(value);
    if (!isName || encodeFolderName(value).length > FOLDER_NAME_MAX)
      throw new ValueError(accepted, value);
    return value;
  });
}

/** Returns the folder name for a name. Slashes and other special characters are percent-encoded. */
export function encodeFolderName(name: string): string {
  const isDots = name === "." || name === "..";
  return name.replace(isDots ? /\./g : /[^A-Za-z0-9._-]/gu, (character) =>
    Buffer.from(character).toString("hex").toUpperCase().replace(/../g, "%$&"),
  );
}

export function toggle(): SettingCodec<boolean> {
  return settingCodec("true or false", (value) => {
    if (value === true || value === "true") return true;
    if (value === false || value === "false") return false;
    throw new ValueError("true or false", value);
  });
}

/** Any text that is not empty. */
export function text(): SettingCodec<string> {
  return settingCodec("a text", (value) => {
    if (typeof value === "number" || typeof value === "boolean") return String(value);
    if (typeof value !== "string" || value === "") throw new ValueError("a text", value);
    return value;
  });
}

export function choice<const Word extends string>(words: readonly Word[]): SettingCodec<Word> {
  const accepted = words.length === 1 ? `only ${words[0]}` : `one of ${words.join(", ")}`;
  return settingCodec(accepted, (value) => {
    const word = words.find((candidate) => candidate === value);
    if (word === undefined) throw new ValueError(`one of ${words.join(", ")}`, value);
    return word;
  });
}

/**
 * A list. A single value is rejected rather than wrapped, since a forgotten bracket is a likely
 * mistake.
 */
export function list<T>(item: SettingCodec<T>): SettingCodec<readonly T[]> {
  const accepted =
    describeAcceptedValues(item) === "a text"
      ? "a list of texts"
      : `a list: ${describeAcceptedValues(item)}`;
  return settingCodec(accepted, (value) => {
    if (!Array.isArray(value)) throw new ValueError("a list, such as [a, b]", value);
    return value.map((element) => item.parse(element));
  });
}

/**
 * A list of addresses or other items without commas. It also accepts one comma-separated string.
 */
export function textList(what = "addresses"): SettingCodec<readonly string[]> {
  const several = list(text());
  return settingCodec(`a list of ${what}, or a text with commas between them`, (value) =>
    typeof value === "string"
      ? value.split(",").map((item) => text().parse(item.trim()))
      : several.parse(value),
  );
}

/** A list of origins, written as browsers send them. */
export function originList(): SettingCodec<readonly string[]> {
  const texts = textList();
  return settingCodec("a list of origins, or a text with commas between them", (value) => {
    const origins = texts.parse(value);
    const wrong = origins.find((each) => !/^[a-z][a-z\d+.-]*:\/\/[a-z\d.:_[\]-]+$/.test(each));
    if (wrong === undefined) return origins;
    throw new ValueError("an origin in lower case and without a path: https://example.com", wrong);
  });
}

/** A table of texts, such as headers. */
export function textMap(): SettingCodec<Readonly<Record<string, string>>> {
  return settingCodec("a table of names and texts", (value) => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      throw new ValueError("a table of names and texts", value);
    }
    return Object.fromEntries(
      Object.entries(value).map(([name, item]) => [name.toLowerCase(), text().parse(item)]),
    );
  });
}

/**
 * Builds a codec from a parser and its inverse. A `ValueError` becomes a zod issue.
 * @param accepted a human-readable description of the accepted values
 */
export function settingCodec<T>(
  accepted: string,
  parse: (value: unknown) => T,
  print: (value: T) => unknown = (value) => value,
): SettingCodec<T> {
  const codec: SettingCodec<T> = z.codec(z.unknown(), z.custom<T>(), {
    decode(value, payload) {
      try {
        return parse(value);
      } catch (error) {
        payload.issues.push({ code: "custom", input: value, message: messageOf(error) });
        return z.NEVER;
      }
    },
    encode: print,
  });
  ACCEPTED.set(codec, accepted);
  return codec;
}

function describeRange(
  kind: string,
  { min, max }: Bounds,
  print: (bound: number) => unknown,
): string {
  if (min !== undefined && max !== undefined) return `${kind} from ${print(min)} to ${print(max)}`;
  if (min !== undefined) return `${kind} of at least ${print(min)}`;
  return max === undefined ? kind : `${kind} of at most ${print(max)}`;
}

function messageOf(error: unknown): string {
  if (error instanceof ValueError) return error.message;
  if (error instanceof z.ZodError) return error.issues.map((issue) => issue.message).join("; ");
  throw error;
}

function toNumber(value: unknown): number {
  if (typeof value === "number") return value;
  return typeof value === "string" && /^[+-]?[\d.]/.test(value) ? Number(value) : Number.NaN;
}

function within(
  number: number,
  value: unknown,
  bounds: Bounds,
  print: (bound: number) => unknown,
): number {
  if (bounds.min !== undefined && number < bounds.min) {
    throw new ValueError(`at least ${print(bounds.min)}`, value);
  }
  if (bounds.max !== undefined && number > bounds.max) {
    throw new ValueError(`at most ${print(bounds.max)}`, value);
  }
  return number;
}
