/** Judges one run of a target by its exit code and its closing lines. */
import { stripVTControlCharacters } from "node:util";

export const OUTCOMES = ["passed", "failed", "skipped"] as const;

export interface Verdict {
  readonly outcome: (typeof OUTCOMES)[number];
  /** This is the count of checks that passed, or the cause of another outcome. */
  readonly detail: string;
}

/** Tests with these reasons do not apply to Stet, or have a row of their own. */
const NOT_APPLICABLE =
  /^(Stet's streams have no (forks|subscriptions)$|conformance: |make long-steps runs it$)/;
const DETAIL_LENGTH_MAX = 200;

/** @param failure says how the command has failed, and is undefined after exit code 0 */
export function judgeRun(failure: string | undefined, output: string): Verdict {
  const text = stripVTControlCharacters(output);
  // A target may run several programs, and each has its closing line.
  const sums = [...text.matchAll(/^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?/gm)];
  const failedSum = sums.findLast(([, , failed]) => failed !== "0")?.[0];
  const cause = failedSum ?? failure;
  if (cause !== undefined) {
    const first = /^(?:FAIL(?:ED)? +|(?=seed \d+, ))(.+)/m.exec(text)?.[1];
    const detail = first === undefined ? cause : `${cause}: ${first}`;
    return { outcome: "failed", detail: detail.slice(0, DETAIL_LENGTH_MAX) };
  }
  const skips = [...text.matchAll(/^SKIPPED (\d+): (.*)/gm)];
  const missing = skips.find(([, , reason = ""]) => !NOT_APPLICABLE.test(reason))?.[2];
  if (missing !== undefined) return { outcome: "skipped", detail: missing };
  const unexplained = totalOf(sums, 3) - totalOf(skips, 1);
  if (unexplained > 0) return { outcome: "skipped", detail: `${unexplained} skipped` };
  const passed = sums.at(-1)?.[1];
  // Make also exits with 0 for a target that has no recipe.
  if (passed === undefined) return { outcome: "skipped", detail: 'no line "N passed, N failed"' };
  if (sums.some(([, count]) => count === "0"))
    return { outcome: "skipped", detail: "a part has run no check" };
  return { outcome: "passed", detail: `${passed} passed` };
}

function totalOf(matches: readonly RegExpExecArray[], group: number): number {
  return matches.reduce((sum, match) => sum + Number(match[group] ?? 0), 0);
}
