/**
 * The import holds an invocation on Restate by suspending it on a signal that is never sent. The
 * signal's name encodes data that SQL does not show, so that Restate itself stores that data.
 */

import type { Future, Uint64Halves } from "#core/model/index";
import { futureFromJson, futureToJson } from "#core/model/journal/future-json";

const PREFIX = "stet-import:";

/** The SQL condition for a held invocation, on `sys_invocation` or `sys_invocation_status`. */
export const HELD_INVOCATION_SQL =
  "coalesce(suspended_waiting_future_json, " + `'') LIKE '%"${PREFIX}%'`;

/**
 * Data about an invocation that the import has suspended on Restate. It is stored in the name of
 * the signal that the invocation waits for.
 */
export interface HoldSignalData {
  /**
   * The seed of the handler's random numbers. Null if its protocol version has no seed, and missing
   * if it was unreadable.
   */
  readonly seed?: Uint64Halves | null | undefined;
  /**
   * The completions and signals that the invocation was waiting for. If they are unknown, the
   * invocation runs when the cluster resumes, and may suspend again.
   */
  readonly awaiting?: Future | undefined;
}

export function encodeHoldSignalName(hold: HoldSignalData): string {
  return PREFIX + JSON.stringify(hold);
}

/**
 * Decodes the data in the name of the signal on which the import has suspended an invocation.
 * Returns undefined if there is no such signal.
 * @param json the column `suspended_waiting_future_json`
 */
export function parseHoldSignalData(json: string | undefined): HoldSignalData | undefined {
  const name = parseAwaitedFuture(json)?.namedSignals.find((each) => each.startsWith(PREFIX));
  return name === undefined ? undefined : JSON.parse(name.slice(PREFIX.length));
}

/**
 * Parses Restate's JSON of a future, that is, of the completions and signals that a suspended
 * invocation waits for. Returns undefined if any part is not understood, since an incomplete future
 * might never wake the invocation. Stet then replays the invocation, which reports its future
 * again.
 */
export function parseAwaitedFuture(json: string | undefined): Future | undefined {
  if (json === undefined) return undefined;
  const leavesIn = (text: string) => text.split('{"Single":').length - 1;
  try {
    const parsed = JSON.parse(json);
    const future = futureFromJson(parsed);
    const count = leavesIn(JSON.stringify(futureToJson(future)));
    return count > 0 && count === leavesIn(JSON.stringify(parsed)) ? future : undefined;
  } catch {
    return undefined;
  }
}
