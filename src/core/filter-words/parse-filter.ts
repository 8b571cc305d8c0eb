import { parseDurationMs } from "#base/duration";
import { DurationError } from "#base/duration-error";
import {
  FILTER_WAIT_KINDS,
  type FilterCondition,
  type FilterTerm,
  type FilterTime,
  type FilterWaitKind,
  TEXT_FIELDS,
  type TextField,
  type TextPattern,
} from "./filter.ts";
import { type FilterWord, splitFilterWords } from "./split-words.ts";
import { STATE_WORDS } from "./states.ts";

/**
 * The conditions that must all hold, or a message for users that explains why the filter is
 * invalid.
 */
export type ParsedFilter =
  | { readonly ok: true; readonly terms: readonly FilterTerm[] }
  | { readonly ok: false; readonly problem: string };

const TEXT_MAX = 4_000;
const WORDS_MAX = 50;
const VALUES_MAX = 100;
/**
 * The maximum number of values in a filter with a wildcard in the middle. Each becomes a regular
 * expression, for which the query engine allocates megabytes.
 */
const PATTERNS_MAX = 50;
const DAY = String.raw`\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])`;
const CLOCK = String.raw`(?:[01]\d|2[0-3]):[0-5]\d(?::[0-5]\d(?:\.\d{1,9})?)?`;
const TIME = new RegExp(`^${DAY}(?:T${CLOCK}Z?)?$`, "i");
const COMPARED = /^(>=?|<)?(.*)$/;
/** Aliases of field names. */
const OTHER_NAMES: Readonly<Record<string, string>> = { status: "state", wait: "waits" };

class WordError extends Error {}

/**
 * Parses filter words such as `failing service:Payments,Orders -handler:refund since:1h "not
 * found"`. All words must match; a comma means OR, and a leading minus negates. The console, the
 * CLI and the API share this syntax.
 */
export function parseFilter(text: string): ParsedFilter {
  if (text.length > TEXT_MAX) return fail(`A filter has at most ${TEXT_MAX} characters`);
  const words = splitFilterWords(text);
  if (words === undefined) return fail('A text in quotes has no end: add a "');
  if (words.length > WORDS_MAX) return fail(`A filter has at most ${WORDS_MAX} words`);
  if (words.flatMap(({ values }) => values).filter(hasInnerStar).length > PATTERNS_MAX) {
    return fail(`A filter has at most ${PATTERNS_MAX} values with a * in the middle`);
  }
  try {
    const terms = words
      .filter(({ name, values }) => name !== undefined || values.length > 0)
      .map((word) => ({ ...conditionOf(word), isNot: word.isNot }));
    return { ok: true, terms };
  } catch (error) {
    if (error instanceof WordError) return fail(error.message);
    throw error;
  }
}

function fail(problem: string): ParsedFilter {
  return { ok: false, problem };
}

function hasInnerStar({ parts }: TextPattern): boolean {
  return parts.filter((part) => part !== "").length > 1;
}

function conditionOf(word: FilterWord): FilterCondition {
  const { name: written, values, isQuoted } = word;
  if (values.length > VALUES_MAX) {
    throw new WordError(`A word has at most ${VALUES_MAX} values`);
  }
  if (written === undefined) {
    const states = isQuoted ? undefined : statesOf(values);
    return states === undefined ? { field: "text", values } : { field: "state", values: states };
  }
  const name = OTHER_NAMES[written] ?? written;
  if (values.length === 0) throw new WordError(`"${written}:" needs a value`);
  if (name === "state") return { field: name, values: statesOf(values) ?? unknown(word, STATES) };
  if (name === "waits") return { field: name, values: values.map((each) => waitOf(each, word)) };
  if (name === "since" || name === "until") return { field: name, moment: momentOf(word) };
  if (name === "ended-since" || name === "ended-until") {
    const field = name === "ended-since" ? "since" : "until";
    return { field, moment: momentOf(word), isOfEnd: true };
  }
  if (name === "took" || name === "tries") return { field: name, ...comparisonOf(name, word) };
  if (name === "about") return businessFieldOf(word);
  if (isTextField(name)) return { field: name, values };
  const times = ["since", "until", "ended-since", "ended-until"];
  const known = ["state", ...TEXT_FIELDS, "about", "waits", ...times, "took", "tries"].join(", ");
  throw new WordError(`No word begins with "${written}:"; there are ${known}`);
}

function businessFieldOf(word: FilterWord): FilterCondition {
  if (word.values.some(({ parts }) => parts.length > 1))
    throw new WordError('"about:" compares whole values. Quote a *, or search with "input:"');
  const [first = "", ...others] = word.values.map(textOf);
  const [, name, value] = /^([^=]+)=(.+)$/s.exec(first) ?? [];
  if (name === undefined || value === undefined)
    throw new WordError('"about:" needs a field and its value, as in about:order=4711');
  return { field: "about", name, values: [value, ...others] };
}

const STATES = [...STATE_WORDS.keys()];

function statesOf(values: readonly TextPattern[]) {
  const known = values.map((value) => STATE_WORDS.get(textOf(value).toLowerCase()));
  const found = known.filter((states) => states !== undefined);
  return found.length === known.length && found.length > 0 ? [...new Set(found.flat())] : undefined;
}

function waitOf(value: TextPattern, word: FilterWord): FilterWaitKind {
  const text = textOf(value).toLowerCase();
  return FILTER_WAIT_KINDS.find((wait) => wait === text) ?? unknown(word, FILTER_WAIT_KINDS);
}

function momentOf(word: FilterWord): FilterTime {
  const text = singleOf(word);
  if (TIME.test(text)) return { time: text.toUpperCase() };
  return { agoMs: durationOf(word, text) };
}

function comparisonOf(name: "took" | "tries", word: FilterWord) {
  const [, sign, text = ""] = COMPARED.exec(singleOf(word)) ?? [];
  const comparison = sign === "<" ? ("below" as const) : ("at-least" as const);
  if (name === "took") return { comparison, limit: durationOf(word, text) };
  if (!/^\d{1,9}$/.test(text))
    throw new WordError(`"${word.name}:" needs a number, as in tries:>3`);
  // `>3` becomes "at least 4".
  return { comparison, limit: Number(text) + (sign === ">" ? 1 : 0) };
}

function durationOf(word: FilterWord, text: string): number {
  try {
    return parseDurationMs(text);
  } catch (error) {
    if (!(error instanceof DurationError)) throw error;
    throw new WordError(`"${word.name}:${text}" is no time: write it like 90s, 1h or 2026-12-24`);
  }
}

function singleOf({ name, values }: FilterWord): string {
  if (values.length > 1) throw new WordError(`"${name}:" takes one value`);
  return values[0] === undefined ? "" : textOf(values[0]);
}

function unknown(word: FilterWord, known: readonly string[]): never {
  throw new WordError(`"${word.name}:" knows ${known.join(", ")}`);
}

function textOf({ parts }: TextPattern): string {
  return parts.join("*");
}

function isTextField(name: string): name is TextField {
  return (TEXT_FIELDS as readonly string[]).includes(name);
}
