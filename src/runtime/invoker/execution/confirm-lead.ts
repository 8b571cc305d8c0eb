/**
 * Keeps a deposed leader from using an old flow-control grant. If a leader was frozen or
 * disconnected, its successor has counted all granted calls as started. So a leader confirms that
 * it still leads before it acts on an old grant. After a stall it does so before it lets any
 * handler start or go on, since its successor may have recorded the next steps.
 */
import type { ActiveInvocation } from "../active-invocation.ts";
import type { InvokerOptions } from "../invoker-options.ts";
import type { SendGuard } from "../transport/transport.ts";
import type { AttemptStream } from "./attempt-stream.ts";

/**
 * A grant younger than this needs no leadership check, since no new leader is elected so quickly.
 */
const FRESH_MS = 200;
/**
 * The most leadership checks for one grant that may be slow. A slow check is repeated, since the
 * process may have been frozen meanwhile. The bound is for slow networks, where every check is
 * slow.
 */
const LATE_ANSWERS_MAX = 3;
const RETRY_MS = 50;

type Timing = Pick<InvokerOptions, "clock" | "scheduler" | "hasStalled" | "countStalls">;

/**
 * Confirms that this node still leads if the invocation's last admission by a rate or budget (its
 * grant) is old, or the process has stalled. Resolves when the invocation may go on, or has ended.
 * Returns undefined if no check is needed.
 */
export function confirmLeadIfLate(
  active: ActiveInvocation,
  timing: Timing,
): Promise<void> | undefined {
  const grantedAtMs = active.limits?.grantedAtMs;
  const isOld = grantedAtMs !== undefined && timing.clock.nowMs() - grantedAtMs >= FRESH_MS;
  return isOld || timing.hasStalled?.() === true ? confirmLead(active, timing) : undefined;
}

/** Withholds all messages from a running handler until `confirmLeadIfLate` has resolved. */
export function holdUntilConfirmed(active: ActiveInvocation, timing: Timing): void {
  const { stream } = active;
  if (stream === undefined || active.heldStream === stream) return;
  const confirmed = confirmLeadIfLate(active, timing);
  if (confirmed === undefined) return;
  active.heldStream = stream;
  void confirmed.then(() => {
    if (active.heldStream === stream) active.heldStream = undefined;
    if (active.stream === stream) for (const call of active.pendingCalls.splice(0)) call(stream);
  });
}

/**
 * Returns the guard for the bytes that wait in the transport of a stream, which may be for much
 * longer than `hasStalled` lasts. After each stall it holds them until the lead is confirmed, and
 * drops them if the attempt has ended by then.
 */
export function guardAgainstStalls(
  active: ActiveInvocation,
  stream: AttemptStream,
  timing: Timing,
): SendGuard {
  let knownCount = active.stallsAtStart;
  let confirmed: Promise<void> | undefined;
  return () => {
    const count = timing.countStalls?.();
    if (count === knownCount || confirmed !== undefined) return confirmed;
    knownCount = count;
    confirmed = confirmLead(active, timing).then(() => {
      confirmed = undefined;
      if (active.stream !== stream) stream.close();
    });
    return confirmed;
  };
}

/**
 * Resolves once this node has confirmed that it still leads, or the invocation has ended. It
 * retries after errors, since a loss of leadership drops the invocation anyway. For a carried
 * attempt, it is enough that the replica has caught up, since it has then applied any fence.
 */
async function confirmLead(active: ActiveInvocation, { clock, scheduler }: Timing): Promise<void> {
  for (let late = 0; late < LATE_ANSWERS_MAX && active.phase !== "over";) {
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
