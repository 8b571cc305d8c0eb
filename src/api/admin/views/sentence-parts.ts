/** Builds the parts of the sentences that describe invocations. */

import { formatElapsed } from "#base/elapsed";
import { plural } from "#base/plural";
import type { SentencePart } from "#core/api-types/views";
import { formatRfc3339 } from "#core/model/index";

/** Longer user text is truncated, so that a sentence fits on one line. */
const QUOTED_LENGTH_MAX = 300;

/** Formats a count with its noun: `1 step`, `2 steps`. */
export function formatCountWithNoun(count: number, one: string): string {
  return `${count.toLocaleString("en")} ${plural(count, one)}`;
}

/** Formats an ordinal number: `1st`, `2nd`, `3rd`, `11th`. */
export function formatOrdinal(position: number): string {
  const isTeen = Math.floor(position / 10) % 10 === 1;
  const ending = isTeen ? undefined : ["th", "st", "nd", "rd"][position % 10];
  return `${position}${ending ?? "th"}`;
}

export function plain(text: string): SentencePart {
  return { text };
}

/** Returns a general explanation, which is the same for all invocations in a state. */
export function hint(text: string): SentencePart {
  return { text, is: "hint" };
}

export function strong(text: string): SentencePart {
  return { text, is: "strong" };
}

/** Returns a sentence part that quotes user text, shortened to one line. */
export function quoted(text: string): SentencePart {
  const line = text
    .slice(0, QUOTED_LENGTH_MAX + 1)
    .replaceAll(/\s+/g, " ")
    .trim();
  const isCut = line.length > QUOTED_LENGTH_MAX;
  return { text: isCut ? `${line.slice(0, QUOTED_LENGTH_MAX)}…` : line, is: "quoted" };
}

export function timeUntilPart(atMs: number, nowMs: number): SentencePart {
  return { text: formatElapsed(atMs - nowMs), is: "until", at: formatRfc3339(atMs) };
}

export function timeSincePart(atMs: number, nowMs: number): SentencePart {
  return { text: formatElapsed(nowMs - atMs), is: "since", at: formatRfc3339(atMs) };
}

/** Returns a sentence as plain text, without its links. */
export function sentenceText(parts: readonly SentencePart[]): string {
  return parts.map(({ text }) => text).join("");
}
