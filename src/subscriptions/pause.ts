import type { Scheduler } from "#base/clock";

/** Resolves after a time, or as soon as the signal is aborted. */
export function pause(scheduler: Scheduler, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = scheduler.after(signal?.aborted === true ? 0 : delayMs, end);
    signal?.addEventListener("abort", end);
  });
}
