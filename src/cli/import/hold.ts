/**
 * The import holds an invocation on Restate by suspending it on a signal that never comes. The
 * name of that signal carries what SQL does not show, so that Restate itself keeps it.
 */
import { futureFromJson, futureJson } from "#core/model/future-json";
import type { Future, Uint64Halves } from "#core/model/index";

const PREFIX = "stet-import:";

/** A condition on `sys_invocation` or `sys_invocation_status`. */
export const IS_HELD = `coalesce(suspended_waiting_future_json, '') LIKE '%"${PREFIX}%'`;

export interface Hold {
  /** Of the handler's random numbers. Null if its protocol has none; missing if unreadable. */
  readonly seed?: Uint64Halves | null | undefined;
  /** What it waited for. Without this, it runs after the release, and may suspend again. */
  readonly awaiting?: Future | undefined;
}

export function signalNameOf(hold: Hold): string {
  return PREFIX + JSON.stringify(hold);
}

/** @param json the column `suspended_waiting_future_json` */
export function holdIn(json: string | undefined): Hold | undefined {
  const name = futureIn(json)?.namedSignals.find((each) => each.startsWith(PREFIX));
  return name === undefined ? undefined : JSON.parse(name.slice(PREFIX.length));
}

/**
 * Returns undefined unless it understands every part, since an invocation would never wake for a
 * part that is left out. Without a future, an invocation is replayed, and says it again.
 */
export function futureIn(json: string | undefined): Future | undefined {
  if (json === undefined) return undefined;
  const leavesIn = (text: string) => text.split('{"Single":').length - 1;
  try {
    const parsed = JSON.parse(json);
    const future = futureFromJson(parsed);
    const count = leavesIn(JSON.stringify(futureJson(future)));
    return count > 0 && count === leavesIn(JSON.stringify(parsed)) ? future : undefined;
  } catch {
    return undefined;
  }
}
