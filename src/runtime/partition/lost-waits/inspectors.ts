/** What the search for lost waits asks of the leaders of partitions. */
import type { InvocationId } from "#core/model/index";
import type { Inspector } from "../inspection/inspectors.ts";
import { readUnknown, readUnmoved } from "./answers.ts";
import { readOpen, readWaits, type WaitsPage } from "./pending-waits.ts";
import type { Wait } from "./wait.ts";

/** Nodes of different versions ask each other: fields are only added. */
interface WaitsQuestion {
  readonly after?: InvocationId;
}

/** About some waits; the answer has those of which it is true. */
interface WaitsAnswer {
  readonly waits: readonly Wait[];
}

export const WAITS_PAGE = "waits.page";
export const WAITS_UNKNOWN = "waits.unknown";
export const WAITS_UNMOVED = "waits.unmoved";
export const WAITS_OPEN = "waits.open";

/** All of them, as the partitions of a node take them. */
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
