import type { InvocationId, InvocationStatus } from "#core/model/index";
import { AdaptivePageSize, type PartitionStore } from "#runtime/partition-store/index";
import { RetentionCleaner } from "../cleaner.ts";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

/** Removes invocations whose retention has ended, unless their service is paused. */
export function retentionCleanerTask(context: LeaderTaskContext): LeaderTask {
  const { partitionId, services, store, onError } = context;
  // A purge loads the results that it removes, on every replica. So large results get short pages.
  const size = new AdaptivePageSize(Number.POSITIVE_INFINITY);
  const cleaner = new RetentionCleaner({
    clock: services.clock,
    scheduler: services.scheduler,
    random: services.random,
    intervalMs: services.cleanupIntervalMs,
    onError,
    pages: async (range, limit) => {
      await services.flush();
      return services.tables(partitionId).expiries(range, Math.min(limit, size.rows));
    },
    purge: async (expiries) => {
      const ids = expiries.map(({ invocationId }) => invocationId);
      await noteResultSizes(store, ids, size);
      const paused = context.paused();
      const due = paused === undefined ? expiries : await paused.select(expiries);
      return due.length === 0 || context.apply({ kind: "purge-expired", expiries: due });
    },
  });
  let isStarted = false;
  const start = (): void => {
    if (isStarted || context.paused()?.released.size === 0) return;
    isStarted = true;
    cleaner.start();
  };
  return { start, onResume: start, close: () => cleaner.close() };
}

/**
 * Loads the invocations that a record will read, and adapts the next page to their results.
 * @param rowCount the number of rows in the page that names them
 */
export async function noteResultSizes(
  { invocations }: PartitionStore,
  ids: readonly InvocationId[],
  size: AdaptivePageSize,
  rowCount = ids.length,
): Promise<void> {
  await invocations.preload(ids);
  const bytes = ids.reduce((sum, id) => sum + resultBytesOf(invocations.getIfStored(id)), 0);
  size.note(rowCount, bytes);
}

function resultBytesOf(status: InvocationStatus | undefined): number {
  if (status?.kind !== "completed") return 0;
  const { result } = status;
  return result.kind === "success" ? result.value.length : result.failure.message.length;
}
