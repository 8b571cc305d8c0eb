import { type FilterWord, splitFilterWords } from "./split-words.ts";

/** The fields that search for a part of a text. Every text contains the empty one. */
const SEARCHING = ["text", "error", "contains", "input", "result"];
/** The fields whose value may really be blank. */
const MAY_BE_BLANK = ["key", "step"];

/**
 * Returns the problem with a filter in which an empty value selects more invocations, as an unset
 * variable of a script would. Lists accept such a filter; commands and routes that change
 * invocations refuse it.
 */
export function findBlankWordProblem(filter: string): string | undefined {
  const word = splitFilterWords(filter)?.find(isWidenedByBlank);
  if (word === undefined) return undefined;
  const which = word.name === undefined ? "A word" : `"${word.isNot ? "-" : ""}${word.name}:"`;
  return `${which} has an empty value, which would select too much. Fill it in, or remove it`;
}

function isWidenedByBlank({ name = "text", isNot, values, omitsValue }: FilterWord): boolean {
  const hasBlank = values.some(({ parts }) => parts.join("*").trim() === "");
  if (values.length === 0 || (hasBlank && SEARCHING.includes(name))) return true;
  // An empty alternative matches nothing, so it widens only a list of exceptions.
  return isNot && (omitsValue || (hasBlank && !MAY_BE_BLANK.includes(name)));
}
