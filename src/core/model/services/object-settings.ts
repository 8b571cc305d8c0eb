/**
 * Parses the metadata of virtual objects about expiry and indexing, such as `stet.expires-after`.
 */

import { xxh3 } from "../encoding/xxh3.ts";
import type { ParseResult } from "../flow/call-template.ts";
import { estimateCalendarDurationDays, parseWholeMs } from "../flow/rate-text.ts";
import { type LabelledInputPath, parseAboutFields } from "../json/about-fields.ts";
import { countJsonItems, findJsonValue, NOT_JSON, parseScalar } from "../json/json-scan.ts";

/** The metadata keys, by the name of the setting with which an operator overrides each. */
export const OBJECT_METADATA = {
  expires_after: "stet.expires-after",
  on_expiry: "stet.on-expiry",
  index: "stet.index",
} as const;

export type ObjectSettingName = keyof typeof OBJECT_METADATA;

/**
 * The settings for which an operator's override survives new revisions of the service, until an
 * operator removes it.
 */
export const PERSISTENT_SETTINGS = ["expires_after", "on_expiry"] as const;

export function isObjectSetting(name: string): name is ObjectSettingName {
  return Object.hasOwn(OBJECT_METADATA, name);
}

/** A value in the state of an object, by which objects can be listed. */
export interface IndexField {
  readonly name: string;
  /** Identifies the field: a JSON list of the state key and the path within its value. */
  readonly source: string;
}

/**
 * Identifies a pseudo field that every object index has. Its value is the same for all objects, so
 * sorting by it lists them by key.
 */
export const KEY_ORDER_INDEX_SOURCE = "[]";

/** A value as an index stores it. A missing value, a list and an object become `null`. */
export type IndexValue = string | number | boolean | null;

/**
 * The marker that the object index stores for a field whose state is not JSON. Lists show it as
 * `null`. It is a lone surrogate, which `asIndexValue` removes from real values.
 */
export const UNREADABLE_INDEX_VALUE = "\udfff";

const DAY_MS = 24 * 60 * 60_000;
const EXPIRY_MS = { min: 1_000, max: 100 * 366 * DAY_MS };
/**
 * The longest string that an object index stores in full. A longer one is stored as its beginning
 * plus a hash.
 */
export const INDEX_TEXT_LENGTH_MAX = 200;
const SHORTENED = new RegExp(`^.{${INDEX_TEXT_LENGTH_MAX}}…[\\da-z]{1,13}$`, "s");

/** Parses `stet.expires-after` to milliseconds. The value is undefined for `never`. */
export function parseExpiresAfter(text: string): ParseResult<number | undefined> {
  if (text === "never") return { ok: true, value: undefined };
  const ms = parseWholeMs(text) ?? 0;
  if (ms >= EXPIRY_MS.min && ms <= EXPIRY_MS.max) return { ok: true, value: ms };
  const days = estimateCalendarDurationDays(text) ?? 0;
  if (days > 0 && days * DAY_MS <= EXPIRY_MS.max) {
    return { ok: false, problem: `months and years differ in length, so write ${days}d` };
  }
  return { ok: false, problem: "it must be a duration like 30d, from 1s to 100 years, or never" };
}

export function parseIndexFields(text: string): ParseResult<readonly IndexField[]> {
  const { fields, problem = findFieldProblem(fields) } = parseAboutFields(text);
  if (problem !== undefined) return { ok: false, problem };
  const value = fields.map(({ name, path }) => ({ name, source: JSON.stringify(path) }));
  return { ok: true, value };
}

function findFieldProblem(fields: readonly LabelledInputPath[]): string | undefined {
  for (const [i, { name, path }] of fields.entries()) {
    if (typeof path[0] !== "string") return `the field ${name} must begin with a name in the state`;
    if (!/^[\p{L}_][\p{L}\d_-]*$/u.test(name) || name === "key") {
      return `"${name}" cannot name a field: give it another name, as in kind=$["${path[0]}"]`;
    }
    if (fields.findIndex((other) => other.name === name) < i) return `${name} is named twice`;
  }
  return undefined;
}

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/**
 * Returns a function that reads index fields from the state of one object. It scans instead of
 * parsing, which is faster and gives the same result on every replica: `JSON.parse` of Node 24 can
 * confuse an escaped name with another name that the process has parsed before.
 *
 * @param marksUnreadable false for an index of format 5, which stores `null` for anything that is
 *   not strict JSON
 */
export function indexFieldReader(
  stateValue: (name: string) => Uint8Array | undefined,
  marksUnreadable = true,
): (source: string) => IndexValue {
  const parsed = new Map<string, unknown>();
  return (source) => {
    const [name, ...path] = pathOf(source);
    if (typeof name !== "string") return null;
    if (marksUnreadable) return scanValue(stateValue(name), path);
    if (!parsed.has(name)) parsed.set(name, parseValue(stateValue(name)));
    let value = parsed.get(name);
    for (const step of path) {
      const isThere = typeof value === "object" && value !== null && Object.hasOwn(value, step);
      value = isThere ? (value as Record<string | number, unknown>)[step] : undefined;
    }
    return asIndexValue(value);
  };
}

/** Returns the state key from which a field is read, or undefined for the object's own key. */
export function stateKeyOfIndexField(source: string): string | undefined {
  return pathOf(source)[0] as string | undefined;
}

const paths = new Map<string, LabelledInputPath["path"]>();
const PATHS_MAX = 10_000;

function pathOf(source: string): LabelledInputPath["path"] {
  const path = paths.get(source) ?? (JSON.parse(source) as LabelledInputPath["path"]);
  if (paths.size < PATHS_MAX) paths.set(source, path);
  return path;
}

function parseValue(bytes: Uint8Array | undefined): unknown {
  try {
    return bytes && JSON.parse(decoder.decode(bytes));
  } catch {
    return undefined;
  }
}

function scanValue(bytes: Uint8Array | undefined, path: LabelledInputPath["path"]): IndexValue {
  const text = bytes && findJsonValue(bytes, path);
  if (bytes !== undefined && text === undefined && path.at(-1) === "length") {
    const list = findJsonValue(bytes, path.slice(0, -1));
    return typeof list === "string" ? (countJsonItems(encoder.encode(list)) ?? null) : null;
  }
  const value = typeof text === "string" ? parseScalar(text) : text;
  return value === NOT_JSON ? UNREADABLE_INDEX_VALUE : asIndexValue(value);
}

/**
 * Converts a value to the form that the object index stores, which shortens long texts. Filter
 * values are converted too, so a filter may give either the full or the shortened text.
 */
export function asIndexValue(value: unknown): IndexValue {
  if (typeof value === "boolean") return value;
  // Adding zero turns -0 into 0.
  if (typeof value === "number") return Number.isFinite(value) ? value + 0 : null;
  if (typeof value !== "string") return null;
  const text =
    value.length <= INDEX_TEXT_LENGTH_MAX || SHORTENED.test(value)
      ? value
      : `${value.slice(0, INDEX_TEXT_LENGTH_MAX)}…${xxh3(encoder.encode(value)).toString(36)}`;
  return text.replace(/\p{Cs}/gu, "\ufffd");
}
