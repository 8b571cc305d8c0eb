/** The inspectors with which the search for lost waits queries partition leaders. */
import type { InvocationId } from "#core/model/index";
import type { Inspector } from "../inspection/inspectors.ts";
import { filterNotInTransit, filterUnknownToCallee } from "./answers.ts";
import { filterStillOpen, readCallWaitsPage, type WaitsPage } from "./pending-waits.ts";
import type { CallWait } from "./wait.ts";

/**
 * Requests a page of waits. Nodes of different versions exchange it, so fields may only be added.
 */
interface WaitsPageRequest {
  readonly after?: InvocationId;
}

/**
 * The request and the response of the inspectors that filter waits. The response lists the waits
 * that still look lost.
 */
interface WaitList {
  readonly waits: readonly CallWait[];
}

export const WAITS_PAGE_QUERY = "waits.page";
export const UNKNOWN_TO_CALLEE_QUERY = "waits.unknown";
export const NOT_IN_TRANSIT_QUERY = "waits.unmoved";
export const STILL_OPEN_WAITS_QUERY = "waits.open";

/** All inspectors of the search by name, for a node to register. */
export const WAIT_INSPECTORS: ReadonlyMap<string, Inspector> = new Map<string, Inspector>([
  [
    WAITS_PAGE_QUERY,
    async (partition, request) => {
      const { after } = request as WaitsPageRequest;
      return readCallWaitsPage(await partition.tables(), after);
    },
  ],
  [UNKNOWN_TO_CALLEE_QUERY, filtered(filterUnknownToCallee)],
  [NOT_IN_TRANSIT_QUERY, filtered(filterNotInTransit)],
  [STILL_OPEN_WAITS_QUERY, filtered(filterStillOpen)],
]);

function filtered(filter: typeof filterUnknownToCallee): Inspector {
  return async (partition, request) => {
    const { waits } = request as WaitList;
    const found: WaitList = { waits: await filter(await partition.tables(), waits) };
    return found;
  };
}

export type { WaitList, WaitsPage, WaitsPageRequest };
