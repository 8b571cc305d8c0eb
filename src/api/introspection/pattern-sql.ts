/**
 * Patterns with `*` as conditions that take linear time. The engine's LIKE tries every way to place
 * the parts once a pattern has an underscore or an escape character.
 */
import { quote } from "./engine/query-engine.ts";

/**
 * The condition that a text consists of some parts, with anything between them.
 *
 * @param constant makes SQL of a text of the pattern
 */
export function fitsSql(text: string, parts: readonly string[], constant = quote): string {
  const [first = "", ...others] = parts;
  const last = others.pop();
  if (last === undefined) return `${text} = ${constant(first)}`;
  const inner = others.filter((part) => part !== "");
  const [longest] = inner.toSorted((left, right) => right.length - left.length);
  // These are several times faster, and rule out most texts.
  const checks = [
    ...(first === "" ? [] : [`prefix(${text}, ${constant(first)})`]),
    ...(last === "" ? [] : [`suffix(${text}, ${constant(last)})`]),
    ...(longest === undefined ? [] : [`contains(${text}, ${constant(longest)})`]),
  ];
  if (checks.length <= 1 && inner.length <= 1) return checks[0] ?? `prefix(${text}, '')`;
  const whole = `(?s)${[first, ...inner, last].map(escapeRegular).join(".*")}`;
  return `(${checks.join(" AND ")} AND regexp_full_match(${text}, ${constant(whole)}))`;
}

/** A regular expression that matches just this text, also after both are put in lower case. */
function escapeRegular(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}
