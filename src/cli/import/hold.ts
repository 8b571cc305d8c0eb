/**
 * The import holds an invocation on Restate by suspending it on a signal that never comes. The
 * name of that signal carries what SQL does not show, so that Restate itself keeps it.
 */
import { futureFromJson } from "#core/model/future-json";
import type { Future, Uint64Halves } from "#core/model/index";

const PREFIX = "stet-import:";

/** A condition on `sys_invocation` or `sys_invocation_status`. */
export const IS_HELD = `coalesce(suspended_waiting_future_json, '') LIKE '%"${PREFIX}%'`;

export interface Hold {
  /** Of the handler's random numbers. */
  readonly seed: Uint64Halves;
  /** What it waited for. Without this, it runs after the release, and may suspend again. */
  readonly awaiting?: Future | undefined;
}

export function signalNameOf(hold: Hold): string {
  return PREFIX + JSON.stringify(hold);
}

/** @param json the column `suspended_waiting_future_json` */
export function holdIn(json: string | undefined): Hold | undefined {
  const names = json === undefined ? [] : futureFromJson(JSON.parse(json)).namedSignals;
  const name = names.find((each) => each.startsWith(PREFIX));
  return name === undefined ? undefined : JSON.parse(name.slice(PREFIX.length));
}
