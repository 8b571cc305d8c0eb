/** The inspectors with which the search for lost waits queries partition leaders. */
import type { InvocationId } from "#core/model/index";
import type { Inspector } from "../inspection/inspectors.ts";
import { filterNotInTransit, filterUnknownToCallee } from "./answers.ts";
import { filterStillOpen, readWaits, type WaitsPage } from "./pending-waits.ts";
import type { CallWait } from "./wait.ts";

/**
 * Requests a page of waits. Nodes of different versions exchange it, so fields may only be added.
 */
interface WaitsPageRequest {
  readonly after?: InvocationId;
}

/**
 * Request and response of a filter. The response lists the requested waits that pass the filter.
 */
interface WaitList {
  readonly waits: readonly CallWait[];
}

export const WAITS_PAGE = "waits.page";
export const WAITS_UNKNOWN = "waits.unknown";
export const WAITS_UNMOVED = "waits.unmoved";
export const WAITS_OPEN = "waits.open";

/** All inspectors of the search by name, for a node to register. */
export const WAIT_INSPECTORS: ReadonlyMap<string, Inspector> = new Map<string, Inspector>([
  [
    WAITS_PAGE,
    async (partition, request) => {
      const { after } = request as WaitsPageRequest;
      return readWaits(await partition.tables(), after);
    },
  ],
  [WAITS_UNKNOWN, filtered(filterUnknownToCallee)],
  [WAITS_UNMOVED, filtered(filterNotInTransit)],
  [WAITS_OPEN, filtered(filterStillOpen)],
]);

function filtered(filter: typeof filterUnknownToCallee): Inspector {
  return async (partition, request) => {
    const { waits } = request as WaitList;
    const found: WaitList = { waits: await filter(await partition.tables(), waits) };
    return found;
  };
}

export type { WaitList, WaitsPage, WaitsPageRequest };
