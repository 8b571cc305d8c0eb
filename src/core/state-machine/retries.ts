/** Takes invocations out of the table of retries, into which a failed attempt has put them. */
import { type InvocationId, type InvokedStatus, retryRangeNameOf } from "#core/model/index";
import type { CommandOf } from "./command.ts";
import { isTargetLimited } from "./flow-control/slots-and-rules.ts";
import type { Turn } from "./turn.ts";

/** Skips an invocation that has left the table, or has got another due time, since it was read. */
export function applyRenewRetries(turn: Turn, { retries }: CommandOf<"renew-retries">): void {
  turn.state.invocations.expect(retries.map(({ invocationId }) => invocationId));
  for (const { invocationId: id, dueAtMs } of retries) {
    const status = turn.state.invocations.get(id);
    if (status?.kind === "invoked" && status.retry?.isQueued && status.retry.dueAtMs === dueAtMs)
      retryNow(turn, id, status, { isPaced: true });
  }
}

/**
 * Ends the back-off of a running invocation, for this leader and for any later one.
 * @param isPaced the invoker has asked for it, so its bound on waiting invocations does not apply
 */
export function retryNow(
  turn: Turn,
  id: InvocationId,
  status: InvokedStatus,
  { isPaced = false } = {},
): void {
  const { retry: before, metadata, pin } = status;
  if (before?.dueAtMs === undefined) {
    turn.effects.push({ kind: "retry-now", invocationId: id });
    return;
  }
  const dueAtMs = Math.min(before.dueAtMs, Math.floor(turn.nowMs));
  const retry = { ...before, dueAtMs, isQueued: false };
  if (!before.isQueued) {
    turn.state.invocations.put(id, { ...status, retry });
    turn.effects.push({ kind: "retry-now", invocationId: id });
    return;
  }
  const { logIndex: token } = turn;
  const { target, hasClaims } = metadata;
  const unreported = { leadership: undefined, sequence: undefined };
  turn.state.invocations.put(id, { ...status, token, retry, ...unreported });
  turn.effects.push({
    kind: "invoke",
    invocationId: id,
    token,
    target,
    pinnedId: pin?.deploymentId,
    retry,
    mustAsk: hasClaims === true || isTargetLimited(turn.state.rules(), target),
    ...(isPaced && { renewedFrom: retryRangeNameOf(target.service, before, pin !== undefined) }),
  });
}
