import { ByteBudget } from "#async/byte-budget";
import { BackgroundThrottle } from "./background-pace.ts";

/**
 * Bounds the large requests that wait for space in the log. The leader refuses further requests.
 */
const REQUEST_BYTES_MAX = 256 * 1024 * 1024;
/** Bounds the outbox messages in memory. The leader reads the rest from the table when needed. */
const OUTBOX_BYTES_MAX = 64 * 1024 * 1024;

/** The budgets that all leaders of a node share. */
export function createSharedLeaderBudgets(
  time: ConstructorParameters<typeof BackgroundThrottle>[0],
) {
  return {
    pace: new BackgroundThrottle(time),
    waitingRequests: new ByteBudget(REQUEST_BYTES_MAX),
    outboxMemory: new ByteBudget(OUTBOX_BYTES_MAX),
  };
}
