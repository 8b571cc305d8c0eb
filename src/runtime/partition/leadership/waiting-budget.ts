import { ByteBudget } from "#async/byte-budget";
import { BackgroundThrottle } from "./background-pace.ts";
import { OutboxMemory, type OutboxMemoryLimits } from "./outbox-queue.ts";

/**
 * Bounds the large requests that wait for space in the log. The leader refuses further requests.
 */
const REQUEST_BYTES_MAX = 256 * 1024 * 1024;

/** The budgets that all leaders of a node share. */
export function createSharedLeaderBudgets(
  options: ConstructorParameters<typeof BackgroundThrottle>[0] & {
    readonly outbox?: OutboxMemoryLimits;
    readonly memoryScale?: number;
  },
) {
  return {
    pace: new BackgroundThrottle(options),
    waitingRequests: new ByteBudget(REQUEST_BYTES_MAX * (options.memoryScale ?? 1)),
    outboxMemory: new OutboxMemory(options.outbox ?? {}),
  };
}
