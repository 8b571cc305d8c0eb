/**
 * Handles negated filter words, such as `-handler:refund` or `-failed`, which look like options.
 */
import { STATE_WORDS, TEXT_FIELDS } from "#core/filter-words/index";

const NAMES = [
  ...TEXT_FIELDS,
  "about",
  "state",
  "status",
  "wait",
  "waits",
  "since",
  "until",
  "ended-since",
  "ended-until",
  "took",
  "tries",
];
const NEGATED = new RegExp(
  `^-(?:(?:${NAMES.join("|")}):|(?:${[...STATE_WORDS.keys()].join("|")})$)`,
);

/**
 * Prefixes negated filter words with a space, so that the parser does not treat them as options.
 */
export function escapeNegatedWords(words: readonly string[]): string[] {
  return words.map((word) => (NEGATED.test(word) ? ` ${word}` : word));
}

/** Removes the space that `escapeNegatedWords` added. */
export function unescapeNegatedWord(word: string): string {
  return word.startsWith(" -") ? word.slice(1) : word;
}
