/**
 * A leader that was frozen or cut off may have a successor, which has counted all its grants as
 * started. So it makes sure that it still leads before it uses a grant that is not fresh.
 */
import type { ActiveInvocation } from "./active-invocation.ts";
import type { InvokerOptions } from "./invoker-options.ts";

/** No successor is elected within this time. */
const FRESH_MS = 200;
/** An answer that comes late may have lain through a freeze, but on a slow network all are late. */
const LATE_ANSWERS_MAX = 3;
const RETRY_MS = 50;

type Timing = Pick<InvokerOptions, "clock" | "scheduler">;

/** Resolves when a stay may use its last grant, or is over; undefined if it may at once. */
export function confirmGrant(stay: ActiveInvocation, timing: Timing): Promise<void> | undefined {
  const grantedAtMs = stay.limits?.grantedAtMs;
  if (grantedAtMs === undefined || timing.clock.nowMs() - grantedAtMs < FRESH_MS) return undefined;
  return confirmLead(stay, timing);
}

/** Keeps a permit that comes late from its running handler, until the leadership is confirmed. */
export function holdLatePermit(stay: ActiveInvocation, timing: Timing): void {
  const { stream } = stay;
  if (stream === undefined || stay.heldStream === stream) return;
  const confirmed = confirmGrant(stay, timing);
  if (confirmed === undefined) return;
  stay.heldStream = stream;
  void confirmed.then(() => {
    if (stay.heldStream === stream) stay.heldStream = undefined;
    if (stay.stream === stream) for (const call of stay.pendingCalls.splice(0)) call(stream);
  });
}

/** A failure is no failed attempt: if the leadership has ended, the stay ends with it. */
async function confirmLead(stay: ActiveInvocation, { clock, scheduler }: Timing): Promise<void> {
  for (let late = 0; late < LATE_ANSWERS_MAX && stay.phase !== "over"; ) {
    const askedAtMs = clock.monotonicMs();
    try {
      await stay.host.confirm?.();
      if (clock.monotonicMs() - askedAtMs < FRESH_MS) return;
      late++;
    } catch {
      await new Promise<void>((resolve) => scheduler.after(RETRY_MS, resolve));
    }
  }
}
