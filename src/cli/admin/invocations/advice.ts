import { adviceUnlessHandlerError } from "#core/errors/index";
import type { InvocationRow } from "./invocation-row.ts";

const FAILING = ["backing-off", "paused"];

/**
 * Returns a line of advice for each distinct error code among the failing or paused invocations,
 * except for errors thrown by the handler. Invocations in other states are ignored, since they keep
 * their last error code after they recover.
 */
export function adviceOnFailures(rows: readonly InvocationRow[]): readonly string[] {
  const failing = rows.filter(({ status }) => FAILING.includes(status));
  const codes = new Set(failing.map((row) => row.last_failure_error_code));
  return [...codes].flatMap((code) => {
    const advice = adviceUnlessHandlerError(code);
    return advice === undefined ? [] : [`What to do (${code}): ${advice}.`];
  });
}
