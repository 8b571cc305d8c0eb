import { WireFormatError } from "#base/byte-reader";

/** Reads a JSON object by taking its fields out one by one. `finish` rejects any that are left. */
export class JsonObjectReader {
  readonly #fields: Map<string, unknown>;
  readonly #path: string;

  constructor(value: unknown, path: string) {
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      throw new WireFormatError(`${path} is not an object`);
    }
    this.#fields = new Map(Object.entries(value));
    this.#path = path;
  }

  /** Takes a field of any type; null counts as absent. */
  take(name: string): unknown {
    const value = this.#fields.get(name);
    this.#fields.delete(name);
    return value === null ? undefined : value;
  }

  /** Takes a required field. */
  takeRequired<T>(name: string, read: (value: unknown, path: string) => T): T {
    const value = this.take(name);
    if (value === undefined) throw new WireFormatError(`missing field \`${name}\``);
    return read(value, this.pathOf(name));
  }

  /** Takes a field that may be absent. */
  takeOptional<T>(name: string, read: (value: unknown, path: string) => T): T | undefined {
    const value = this.take(name);
    return value === undefined ? undefined : read(value, this.pathOf(name));
  }

  /** Refuses fields that were not read. */
  finish(): void {
    const [unknown] = this.#fields.keys();
    if (unknown !== undefined) {
      throw new WireFormatError(`unknown field \`${unknown}\` of ${this.#path}`);
    }
  }

  /** Path of a field, for error messages. */
  pathOf(name: string): string {
    return this.#path === "" ? name : `${this.#path}.${name}`;
  }
}

export function readJsonString(value: unknown, path: string): string {
  if (typeof value !== "string") throw new WireFormatError(`${path} is not a string`);
  return value;
}

export function readJsonBoolean(value: unknown, path: string): boolean {
  if (typeof value !== "boolean") throw new WireFormatError(`${path} is not a boolean`);
  return value;
}

/** Reads an integer of at least 0, such as milliseconds. */
export function readNonNegativeInteger(value: unknown, path: string): number {
  if (typeof value !== "number" || !Number.isInteger(value) || value < 0) {
    throw new WireFormatError(`${path} is not an integer of at least 0`);
  }
  return Math.min(value, Number.MAX_SAFE_INTEGER);
}

/** Reads an integer of at least 1. */
export function readPositiveInteger(value: unknown, path: string): number {
  if (readNonNegativeInteger(value, path) === 0)
    throw new WireFormatError(`${path} is 0, not at least 1`);
  return value as number;
}

export function readJsonNumber(value: unknown, path: string): number {
  if (typeof value !== "number") throw new WireFormatError(`${path} is not a number`);
  return value;
}

export function readJsonStringMap(value: unknown, path: string): Readonly<Record<string, string>> {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new WireFormatError(`${path} is not an object`);
  }
  const entries = Object.entries(value).map(
    ([key, item]) => [key, readJsonString(item, path)] as const,
  );
  return Object.fromEntries(entries);
}

export function readJsonList<T>(
  value: unknown,
  path: string,
  readItem: (item: unknown, path: string) => T,
): readonly T[] {
  if (!Array.isArray(value)) throw new WireFormatError(`${path} is not a list`);
  return value.map((item, index) => readItem(item, `${path}[${index}]`));
}

/** Returns a reader that accepts one of the given words, and maps it to its value. */
export function jsonEnumReader<T>(
  words: Readonly<Record<string, T>>,
): (value: unknown, path: string) => T {
  return (value, path) => {
    if (typeof value === "string" && Object.hasOwn(words, value)) return words[value] as T;
    const expected = Object.keys(words).join(", ");
    // Print only strings: any other value may be nested too deeply to print.
    const found = typeof value === "string" ? JSON.stringify(value) : "no string";
    throw new WireFormatError(`${path} is ${found}, not one of ${expected}`);
  };
}
