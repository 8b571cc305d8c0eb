import { sleep } from "#async/sleep";
import type { InvocationId } from "#core/model/index";
import { INVOKER_LIMITS } from "#runtime/invoker/index";
import type { AttemptsElsewhere } from "./attempts-elsewhere.ts";
import type { LeaderServices } from "./leader-services.ts";

const POLL_MS = 50;
/** This outlasts the time that a pause gives a handler outside steps. */
export const IDLE_PAUSE_MS_MAX = INVOKER_LIMITS.drainTimeoutMs + 1_000;

/**
 * Waits while an invocation's handler may run outside steps, here or for an earlier leader.
 * Resolves with true if an attempt goes on whose steps this node cannot see, as on Lambda.
 */
export async function awaitStepOrEnd(
  id: InvocationId,
  { invoker, scheduler }: Pick<LeaderServices, "invoker" | "scheduler">,
  elsewhere: AttemptsElsewhere,
): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < IDLE_PAUSE_MS_MAX; waitedMs += POLL_MS) {
    if (invoker.streamOf(id)?.isInStep !== false && !elsewhere.has(id)) break;
    await sleep(scheduler, POLL_MS);
  }
  return invoker.streamOf(id)?.hidesSteps === true || elsewhere.has(id);
}
