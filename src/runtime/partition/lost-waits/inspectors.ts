/** The inspectors with which the search for lost waits queries partition leaders. */
import type { InvocationId } from "#core/model/index";
import type { Inspector } from "../inspection/inspectors.ts";
import { readUnknown, readUnmoved } from "./answers.ts";
import { readOpen, readWaits, type WaitsPage } from "./pending-waits.ts";
import type { Wait } from "./wait.ts";

/**
 * Requests a page of waits. Nodes of different versions exchange it, so fields may only be added.
 */
interface WaitsQuestion {
  readonly after?: InvocationId;
}

/**
 * Request and response of a filter. The response lists the requested waits that pass the filter.
 */
interface WaitsAnswer {
  readonly waits: readonly Wait[];
}

export const WAITS_PAGE = "waits.page";
export const WAITS_UNKNOWN = "waits.unknown";
export const WAITS_UNMOVED = "waits.unmoved";
export const WAITS_OPEN = "waits.open";

/** All inspectors of the search by name, for a node to register. */
export const WAIT_INSPECTORS: ReadonlyMap<string, Inspector> = new Map<string, Inspector>([
  [
    WAITS_PAGE,
    async (partition, question) => {
      const { after } = question as WaitsQuestion;
      return readWaits(await partition.tables(), after);
    },
  ],
  [WAITS_UNKNOWN, filtered(readUnknown)],
  [WAITS_UNMOVED, filtered(readUnmoved)],
  [WAITS_OPEN, filtered(readOpen)],
]);

function filtered(filter: typeof readUnknown): Inspector {
  return async (partition, question) => {
    const { waits } = question as WaitsAnswer;
    const found: WaitsAnswer = { waits: await filter(await partition.tables(), waits) };
    return found;
  };
}

export type { WaitsAnswer, WaitsPage, WaitsQuestion };
