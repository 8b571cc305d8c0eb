import type { Clock, Scheduler } from "#base/clock";

/**
 * A node counts as busy once its stream write queues start this many batches within `WINDOW_MS`.
 */
const BUSY_BATCHES = 10;
const WINDOW_MS = 10;
const GATHER_MS = 4;

export interface StreamBatchSchedulerOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  defer(run: () => void): void;
}

/**
 * Returns a function that schedules the batches of a node's write queues. A log write costs more
 * than several appends, so on a busy node all queues wait briefly and then share one log write.
 */
export function createStreamBatchScheduler({
  clock,
  scheduler,
  defer,
}: StreamBatchSchedulerOptions): (run: () => void) => void {
  const gathered: (() => void)[] = [];
  let [windowEndMs, count, lastCount] = [0, 0, 0];
  const runAll = (): void => {
    for (const run of gathered.splice(0)) run();
  };
  return (run) => {
    const nowMs = clock.monotonicMs();
    if (nowMs >= windowEndMs) {
      lastCount = nowMs < windowEndMs + WINDOW_MS ? count : 0;
      [windowEndMs, count] = [nowMs + WINDOW_MS, 0];
    }
    count++;
    if (lastCount < BUSY_BATCHES) defer(run);
    else if (gathered.push(run) === 1) scheduler.after(GATHER_MS, runAll);
  };
}
