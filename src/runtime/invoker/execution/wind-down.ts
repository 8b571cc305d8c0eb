import { sleep } from "#async/sleep";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { InvokerOptions } from "../invoker-options.ts";

/** Poll interval while waiting for handlers to suspend before a shutdown. */
const POLL_INTERVAL_MS = 10;

/**
 * Asks handlers to suspend before a shutdown, and resolves when they have or the timeout expires.
 *
 * An idle handler loses no work, so it is asked only if a rate limit or budget counts its attempts.
 * The next leader would charge an interrupted attempt as a retry, whereas resuming from a
 * suspension is free.
 */
export async function suspendHandlersForShutdown(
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
    await sleep(scheduler, POLL_INTERVAL_MS);
  }
}
