import type { ListedInvocation } from "#core/api-types/lists";
import { shortId } from "./format.ts";

/** A JSON value and its property name. The name is empty if the value has none. */
export interface PayloadNameValue {
  readonly name: string;
  readonly value: string;
}

const TOKEN = /"((?:\\.|[^"\\])*)"?(\s*:)?|\[\s*\]|\{\s*\}|[^\s"{}[\],:]+/g;

/**
 * Extracts name-value pairs from a JSON payload that may be truncated, for a list row. For example,
 * `{"order":{"id":7}` gives the name `order id` and the value `7`. Other text becomes one unnamed
 * value.
 */
export function parsePayloadNameValues(text: string): readonly PayloadNameValue[] {
  if (!/^(?:[{["]|…"[\w -]+"\s*:)/.test(text)) return [{ name: "", value: text }];
  const pairs: PayloadNameValue[] = [];
  let names: string[] = [];
  for (const [token, inner, colon] of text.replace(/^…/, "").matchAll(TOKEN)) {
    const value = inner?.replace(/\\(["\\/])/g, "$1") ?? token;
    if (colon !== undefined) names.push(value);
    else {
      pairs.push({ name: names.join(" "), value: value || '""' });
      names = [];
    }
  }
  return pairs;
}

/**
 * Returns a recognizable name for a run: its first business field, its key, the beginning of its
 * input, or else its short id.
 */
export function nameOfRun({
  about: [field] = [],
  key,
  input,
  id,
  state,
}: ListedInvocation): string {
  if (field !== undefined) return `${field.name} ${field.value}`;
  // Do not name a queued run by its object's key, which all runs in that queue share.
  if (key && state !== "queued") return key;
  const [first] = input ? parsePayloadNameValues(input) : [];
  return first === undefined ? shortId(id) : `${first.name} ${first.value}`.trim();
}
