import { sleep } from "#async/sleep";
import type { ActiveInvocation } from "./active-invocation.ts";
import type { InvokerOptions } from "./invoker-options.ts";

/** Pause between two looks at handlers that were asked to suspend before a stop. */
const LOOK_MS = 10;

/**
 * Asks handlers to suspend, and resolves when they have, or when the time is over. A handler that
 * only waits loses no work, so it is asked only under a rate or budget: the next leader would
 * charge its attempt as a retry, and resuming costs nothing.
 */
export async function windDown(
  invocations: readonly ActiveInvocation[],
  timeoutMs: number,
  { clock, scheduler }: Pick<InvokerOptions, "clock" | "scheduler">,
): Promise<void> {
  const giveUpAtMs = clock.monotonicMs() + timeoutMs;
  let busy = invocations
    .filter(({ stream, limits }) => stream && (!stream.isAwaiting || limits?.isMetered === true))
    .map((active) => ({ active, stream: active.stream }));
  for (const { stream } of busy) stream?.askToSuspend();
  for (;;) {
    busy = busy.filter(({ active, stream }) => active.stream === stream);
    if (busy.length === 0 || clock.monotonicMs() >= giveUpAtMs) return;
    await sleep(scheduler, LOOK_MS);
  }
}
