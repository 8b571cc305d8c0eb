import { RetentionCleaner } from "../cleaner.ts";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

/** Removes invocations whose retention has ended, unless their service is paused. */
export function retentionCleanerTask(context: LeaderTaskContext): LeaderTask {
  const { partitionId, services, onError } = context;
  const cleaner = new RetentionCleaner({
    clock: services.clock,
    scheduler: services.scheduler,
    random: services.random,
    intervalMs: services.cleanupIntervalMs,
    onError,
    pages: async (range, limit) => {
      await services.flush();
      return services.tables(partitionId).expiries(range, limit);
    },
    purge: async (expiries) => {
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
