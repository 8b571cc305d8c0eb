/** The filter words of a list, as its page shows and changes them. */
import { type Pattern, parseFilter, type State, type Term } from "#core/filter-words/index";

/** A word as it is written, and what it means; undefined if the server will refuse it. */
export interface ListWord {
  readonly text: string;
  readonly term: Term | undefined;
}

const WORD = /(?:\\.|"(?:\\.|[^"\\])*"?|[^\s"])+/gs;
const TODAY = /^-?(?:since|until):today$/i;

export function wordsOf(filter: string): readonly ListWord[] {
  return (filter.match(WORD) ?? []).map((text) => {
    const parsed = parseFilter(text);
    return { text, term: parsed.ok ? parsed.terms[0] : undefined };
  });
}

/** Times as they were typed, by what they have become. */
const typedTimes = new Map<string, string>();

/**
 * Words that mean the same in a link tomorrow, and for commands: times are absolute, and a bare
 * text is looked for in inputs and results as well.
 */
export function settleWords(filter: string, nowMs: number): string {
  const settled = wordsOf(filter).map(({ text, term }) => {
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

/** With `since:1h` where that was typed: a saved view is about the hour before it is opened. */
export function asTyped(filter: string): string {
  return wordsOf(filter)
    .map(({ text }) => typedTimes.get(text) ?? text)
    .join(" ");
}

/** What is to be marked in rows. */
export function searchedIn(words: readonly ListWord[]): readonly Pattern[] {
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

/** Whether the words let runs in this state through. */
export function allowsState(words: readonly ListWord[], state: State): boolean {
  return words.every(
    ({ term }) => term?.field !== "state" || term.values.includes(state) !== term.isNot,
  );
}

/** The same filter for one state alone, or for all. */
export function withState(words: readonly ListWord[], state: State | undefined): string {
  const others = words.filter(({ term }) => term?.field !== "state").map(({ text }) => text);
  return [state ?? "", ...others].join(" ").trim();
}
