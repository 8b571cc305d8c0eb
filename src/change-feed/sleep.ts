import type { Scheduler } from "#base/clock";

/** Resolves after a time, or earlier when the signal aborts. */
export function sleep(scheduler: Scheduler, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  const { promise, resolve } = Promise.withResolvers<void>();
  const end = (): void => {
    timer.cancel();
    signal.removeEventListener("abort", end);
    resolve();
  };
  const timer = scheduler.after(ms, end);
  signal.addEventListener("abort", end);
  return promise;
}
