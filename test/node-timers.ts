// A closed node leaves some timers behind, since its process would end. A worker goes on instead.
import { backgroundScheduler, shortScheduler } from "#async/timers";
import type { ScheduledCall } from "#base/clock";

const pending = new Set<ScheduledCall>();

// The timers of `systemScheduler` are those of `shortScheduler`.
for (const scheduler of [shortScheduler, backgroundScheduler]) {
  const { after } = scheduler;
  scheduler.after = (delayMs, run) => {
    const call = after(delayMs, () => {
      pending.delete(call);
      run();
    });
    pending.add(call);
    return {
      cancel: () => {
        pending.delete(call);
        call.cancel();
      },
    };
  };
}

/** Cancels the timers of all nodes that have run in this process. */
export function cancelNodeTimers(): void {
  for (const call of pending) call.cancel();
  pending.clear();
}

/** Unlike the count of fake timers, this has none that other packages renew in a shared process. */
export function countNodeTimers(): number {
  return pending.size;
}
