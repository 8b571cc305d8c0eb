import type { ListedInvocation } from "#core/api-types/lists";
import { shortId } from "./format.ts";

/** A value, and the name that it has in its object; empty if it has none. */
export interface Pair {
  readonly name: string;
  readonly value: string;
}

const TOKEN = /"((?:\\.|[^"\\])*)"?(\s*:)?|\[\s*\]|\{\s*\}|[^\s"{}[\],:]+/g;

/**
 * The beginning of a payload without the punctuation of JSON, for a row: of `{"order":{"id":7},"it`
 * is left `order id` and `7`. Other texts stay as they are.
 */
export function pairsOf(text: string): readonly Pair[] {
  if (!/^(?:[{["]|…"[\w -]+"\s*:)/.test(text)) return [{ name: "", value: text }];
  const pairs: Pair[] = [];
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

/** As people know a run: by its first business field, its key, or the beginning of its input. */
export function nameOfRun({
  about: [field] = [],
  key,
  input,
  id,
  state,
}: ListedInvocation): string {
  if (field !== undefined) return `${field.name} ${field.value}`;
  // All runs of a queue have the same key.
  if (key !== null && state !== "queued") return key;
  const [first] = input ? pairsOf(input) : [];
  return first === undefined ? shortId(id) : `${first.name} ${first.value}`.trim();
}
