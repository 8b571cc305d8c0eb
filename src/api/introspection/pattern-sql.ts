/**
 * Translates patterns with `*` into SQL conditions that run in linear time. The engine's LIKE
 * backtracks over every placement of the parts once a pattern has an underscore or an escape
 * character.
 */
import { quoteSqlString } from "./engine/query-engine.ts";

/**
 * Returns the SQL condition that `text` consists of `parts` in order, with anything between them.
 *
 * @param constant turns a string from the pattern into SQL
 */
export function matchesPatternSql(
  text: string,
  parts: readonly string[],
  constant = quoteSqlString,
): string {
  const [first = "", ...others] = parts;
  const last = others.pop();
  if (last === undefined) return `${text} = ${constant(first)}`;
  const inner = others.filter((part) => part !== "");
  const [longest] = inner.toSorted((left, right) => right.length - left.length);
  // Check the prefix, the suffix and the longest inner part first. That is several times faster
  // than the regular expression, and rules out most strings.
  const checks = [
    ...(first === "" ? [] : [`prefix(${text}, ${constant(first)})`]),
    ...(last === "" ? [] : [`suffix(${text}, ${constant(last)})`]),
    ...(longest === undefined ? [] : [`contains(${text}, ${constant(longest)})`]),
  ];
  if (checks.length <= 1 && inner.length <= 1) return checks[0] ?? `prefix(${text}, '')`;
  const whole = `(?s)${[first, ...inner, last].map(escapeRegular).join(".*")}`;
  return `(${checks.join(" AND ")} AND regexp_full_match(${text}, ${constant(whole)}))`;
}

/**
 * Escapes a string for a regular expression. The escapes stay valid if the expression is converted
 * to lower case.
 */
function escapeRegular(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}
