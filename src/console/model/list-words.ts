/** Parses and edits the filter of the run list, which consists of words such as `since:1h`. */
import {
  type FilterTerm,
  type InvocationDisplayState,
  parseFilter,
  type TextPattern,
} from "#core/filter-words/index";

/**
 * One word of the run list's filter, such as `since:1h`, as typed and as parsed. `term` is
 * undefined if the word is invalid.
 */
export interface RunFilterWord {
  readonly text: string;
  readonly term: FilterTerm | undefined;
}

const WORD = /(?:\\.|"(?:\\.|[^"\\])*"?|[^\s"])+/gs;
const TODAY = /^-?(?:since|until):today$/i;

export function parseFilterWords(filter: string): readonly RunFilterWord[] {
  return (filter.match(WORD) ?? []).map((text) => {
    const parsed = parseFilter(text);
    return { text, term: parsed.ok ? parsed.terms[0] : undefined };
  });
}

/**
 * Maps each absolute time in a filter to the relative form that the user typed, such as `since:1h`.
 */
const typedTimes = new Map<string, string>();

/**
 * Normalizes a filter so that it means the same in a link tomorrow, and on the command line. Times
 * become absolute, and bare text becomes `contains:`, which also searches inputs and results.
 */
export function normalizeFilter(filter: string, nowMs: number): string {
  const settled = parseFilterWords(filter).map(({ text, term }) => {
    if (term?.field === "text" && !/^-?text:/i.test(text))
      return text.replace(/^-?/, "$&contains:");
    const agoMs =
      term && "moment" in term && "agoMs" in term.moment ? term.moment.agoMs : undefined;
    const timeMs = TODAY.test(text) ? new Date(nowMs).setHours(0, 0, 0, 0) : nowMs - Number(agoMs);
    if (!(timeMs >= 0)) return text;
    const absolute = `${text.split(":")[0]}:${new Date(timeMs).toISOString().slice(0, 19)}Z`;
    if (agoMs !== undefined) typedTimes.set(absolute, text);
    return absolute;
  });
  return [...new Set(settled)].join(" ");
}

/**
 * Restores relative times such as `since:1h`, so that a saved view covers the hour before it is
 * opened.
 */
export function restoreRelativeTimes(filter: string): string {
  return parseFilterWords(filter)
    .map(({ text }) => typedTimes.get(text) ?? text)
    .join(" ");
}

/** Returns the search patterns to highlight in rows. */
export function searchPatternsOf(words: readonly RunFilterWord[]): readonly TextPattern[] {
  return words.flatMap(({ term }) => {
    if (term === undefined || term.isNot) return [];
    const { field } = term;
    const isText =
      field === "contains" ||
      field === "input" ||
      field === "result" ||
      field === "error" ||
      field === "text";
    return isText ? term.values : [];
  });
}

/** Whether the filter words allow runs in this state. */
export function filterAllowsState(
  words: readonly RunFilterWord[],
  state: InvocationDisplayState,
): boolean {
  return words.every(
    ({ term }) => term?.field !== "state" || term.values.includes(state) !== term.isNot,
  );
}

/**
 * Returns the filter with its state words replaced by `state`, or removed if `state` is undefined.
 */
export function withStateFilter(
  words: readonly RunFilterWord[],
  state: InvocationDisplayState | undefined,
): string {
  const others = words.filter(({ term }) => term?.field !== "state").map(({ text }) => text);
  return [state ?? "", ...others].join(" ").trim();
}
