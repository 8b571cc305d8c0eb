/**
 * A leader that was frozen or disconnected may have a successor, which has counted all its grants
 * as started. So a leader confirms that it still leads before it uses a grant that is not fresh.
 */
import type { ActiveInvocation } from "../active-invocation.ts";
import type { InvokerOptions } from "../invoker-options.ts";

/** No successor is elected within this time. */
const FRESH_MS = 200;
/**
 * A slow confirmation may have spanned a freeze, so it is repeated. On a slow network all are slow,
 * so there is a maximum.
 */
const LATE_ANSWERS_MAX = 3;
const RETRY_MS = 50;

type Timing = Pick<InvokerOptions, "clock" | "scheduler">;

/**
 * Resolves when an invocation may use its last grant, or has ended. Returns undefined if it may use
 * the grant immediately.
 */
export function confirmGrant(active: ActiveInvocation, timing: Timing): Promise<void> | undefined {
  const grantedAtMs = active.limits?.grantedAtMs;
  if (grantedAtMs === undefined || timing.clock.nowMs() - grantedAtMs < FRESH_MS) return undefined;
  return confirmLead(active, timing);
}

/** Withholds a late permit from the running handler until the leadership is confirmed. */
export function holdLatePermit(active: ActiveInvocation, timing: Timing): void {
  const { stream } = active;
  if (stream === undefined || active.heldStream === stream) return;
  const confirmed = confirmGrant(active, timing);
  if (confirmed === undefined) return;
  active.heldStream = stream;
  void confirmed.then(() => {
    if (active.heldStream === stream) active.heldStream = undefined;
    if (active.stream === stream) for (const call of active.pendingCalls.splice(0)) call(stream);
  });
}

/**
 * Retries after errors and never fails the attempt, since a loss of leadership drops the invocation
 * anyway.
 */
async function confirmLead(active: ActiveInvocation, { clock, scheduler }: Timing): Promise<void> {
  for (let late = 0; late < LATE_ANSWERS_MAX && active.phase !== "over"; ) {
    const requestedAtMs = clock.monotonicMs();
    try {
      await active.host.confirm?.();
      if (clock.monotonicMs() - requestedAtMs < FRESH_MS) return;
      late++;
    } catch {
      await new Promise<void>((resolve) => scheduler.after(RETRY_MS, resolve));
    }
  }
}
