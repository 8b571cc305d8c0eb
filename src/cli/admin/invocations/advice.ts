import { adviceBesideError } from "#core/errors/index";
import type { InvocationRow } from "./invocation-row.ts";

const FAILING = ["backing-off", "paused"];

/** What to do about what fails now, a line for each code: what has recovered keeps its last one. */
export function adviceOn(rows: readonly InvocationRow[]): readonly string[] {
  const failing = rows.filter(({ status }) => FAILING.includes(status));
  const codes = new Set(failing.map((row) => row.last_failure_error_code));
  return [...codes].flatMap((code) => {
    const advice = adviceBesideError(code);
    return advice === undefined ? [] : [`What to do (${code}): ${advice}.`];
  });
}
