import type { TextPattern } from "./filter.ts";

/**
 * Returns the ranges of `text` that match any literal part of the patterns, ignoring case. The
 * ranges are in order and do not overlap.
 */
export function findMatchRanges(
  text: string,
  patterns: readonly TextPattern[],
): readonly (readonly [start: number, end: number])[] {
  const parts = patterns.flatMap((pattern) => pattern.parts).filter((part) => part !== "");
  if (parts.length === 0) return [];
  const escaped = parts
    .toSorted((left, right) => right.length - left.length)
    .map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  const found = text.matchAll(new RegExp(escaped.join("|"), "gi"));
  return [...found].map(({ index, 0: match }) => [index, index + match.length]);
}
