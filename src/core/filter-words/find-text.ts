import type { Pattern } from "./filter.ts";

/** Where a text has what one of the patterns looks for, in any case: in order, none overlapping. */
export function findText(
  text: string,
  patterns: readonly Pattern[],
): readonly (readonly [start: number, end: number])[] {
  const parts = patterns.flatMap((pattern) => pattern.parts).filter((part) => part !== "");
  if (parts.length === 0) return [];
  const escaped = parts
    .toSorted((left, right) => right.length - left.length)
    .map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  const found = text.matchAll(new RegExp(escaped.join("|"), "gi"));
  return [...found].map(({ index, 0: match }) => [index, index + match.length]);
}
