/** Converts a command's arguments to SQL conditions and filter words for invocations. */
import { printFilterWord } from "#core/filter-words/index";
import { sqlLiteral } from "../sql-text.ts";
import { unescapeNegatedWord } from "./negated-words.ts";

const ID = /^inv_\w+$/;

/**
 * Returns the SQL condition for an ID, a service, or part of a target. In `a/b`, `b` is the handler
 * of a service, or the key of an object or workflow.
 */
export function sqlConditionOfTarget(query: string): string {
  if (ID.test(query)) return `id = ${sqlLiteral(query)}`;
  const first = query.indexOf("/");
  const last = query.lastIndexOf("/");
  if (first === -1) return `target_service_name = ${sqlLiteral(query)}`;
  const service = `target_service_name = ${sqlLiteral(query.slice(0, first))}`;
  const rest = sqlLiteral(query.slice(first + 1));
  const isHandler = `(target_service_ty = 'service' AND target_handler_name = ${rest})`;
  // Compare everything after the first slash with the object key, which may itself contain slashes.
  const isKey = `(target_service_ty <> 'service' AND target_service_key = ${rest})`;
  if (first === last) return `${service} AND (${isHandler} OR ${isKey})`;
  const key = sqlLiteral(query.slice(first + 1, last));
  const handler = sqlLiteral(query.slice(last + 1));
  const isBoth = `(target_service_key = ${key} AND target_handler_name = ${handler})`;
  return `${service} AND (${isBoth} OR ${isKey})`;
}

/**
 * Converts an ID, a service, or part of a target to filter words, with one string for each possible
 * meaning.
 */
export function filtersOfTarget(query: string): readonly string[] {
  if (ID.test(query)) return [printFilterWord("id", [query])];
  const first = query.indexOf("/");
  const last = query.lastIndexOf("/");
  if (first === -1) return [printFilterWord("service", [query])];
  const service = printFilterWord("service", [query.slice(0, first)]);
  const isKey = `${service} ${printFilterWord("key", [query.slice(first + 1)])}`;
  const handler = printFilterWord("handler", [query.slice(last + 1)]);
  if (first === last) return [`${service} ${handler} -key:*`, isKey];
  return [`${service} ${printFilterWord("key", [query.slice(first + 1, last)])} ${handler}`, isKey];
}

/** Joins arguments into a filter, and restores the quotes that the shell removed. */
export function joinFilterWords(words: readonly string[]): string {
  return words.map(unescapeNegatedWord).map(quoteAgain).join(" ");
}

/** Quotes a value with spaces: the shell passes `step:"call bank"` without its quotes. */
function quoteAgain(word: string): string {
  if (!/\s/.test(word) || word.includes('"')) return word;
  const [, start = "", text = ""] = /^(-?(?:\w+:)?)(.*)$/s.exec(word) ?? [];
  return `${start}"${text}"`;
}
