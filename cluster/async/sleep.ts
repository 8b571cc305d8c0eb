import type { Scheduler } from "#base/clock";

/** Resolves after a time, or as soon as the signal is aborted. */
export function pause(scheduler: Scheduler, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = scheduler.after(delayMs, end);
    signal?.addEventListener("abort", end);
  });
}
