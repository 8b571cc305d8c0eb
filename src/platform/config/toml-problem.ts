import { TomlError } from "smol-toml";
import { errorMessage } from "#base/error-message";

/** Characters that look like others, and come with text from web pages and word processors. */
const LOOKALIKES: readonly (readonly [RegExp, string])[] = [
  [/[\u00a0\u2000-\u200a\u202f\u205f\u3000]/u, "a space of another kind; type a plain one"],
  [/[\u200b-\u200f\u2060\ufeff]/u, "an invisible character; type the line again"],
  [/[\u2018-\u201f\u00ab\u00bb]/u, "a typographic quotation mark; use \" or '"],
  [/[\u2010-\u2015\u2212]/u, "a dash of another kind; type a plain one"],
  [/^\s*```/u, "the fence of a quoted example; remove the line"],
];

/** Explains why a file is not valid TOML, with advice if the cause is a lookalike character. */
export function describeTomlProblem(error: unknown, text: string): string {
  const reason = errorMessage(error);
  if (!(error instanceof TomlError)) return reason;
  // Keep only the first line of the error: the library then quotes the lines around the fault,
  // which may contain secrets.
  const problem = `${reason.split("\n", 1)[0]}, at line ${error.line}, column ${error.column}`;
  const line = text.split(/\r?\n/)[error.line - 1] ?? "";
  const lookalike = LOOKALIKES.find(([pattern]) => pattern.test(line));
  return lookalike === undefined
    ? problem
    : `${problem}\nLine ${error.line} contains ${lookalike[1]}`;
}
