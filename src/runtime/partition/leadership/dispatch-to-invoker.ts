import { assertNever } from "#base/assert";
import type { Effect } from "#core/state-machine/index";
import type { InvokerHost, NodeInvoker } from "#runtime/invoker/index";

/** The effects that concern the attempts of an invocation. */
type AttemptEffect = Extract<Effect, { readonly invocationId: unknown }>;

/** Passes an effect on to the invoker, which runs attempts for `leader`. */
export function dispatchToInvoker(
  invoker: NodeInvoker,
  leader: InvokerHost,
  effect: AttemptEffect,
): void {
  const id = effect.invocationId;
  switch (effect.kind) {
    case "invoke":
      invoker.invoke(leader, effect);
      return;
    case "limits-granted":
      if (invoker.has(id)) invoker.grantLimits(id, effect.token, effect.grant);
      else if (effect.grant.askNumber !== undefined) invoker.stored.wake(leader, id, effect.grant);
      return;
    case "notify":
      invoker.notify(id, effect.token, effect.entryIndex, effect.entry);
      return;
    case "acknowledge-command":
      invoker.acknowledgeCommand(id, effect.token, effect.commandIndex);
      return;
    case "acknowledge-run":
      invoker.acknowledgeRun(id, effect.token, effect.entryIndex, effect.completionId);
      return;
    case "attempt-failure-recorded":
      invoker.attemptFailureRecorded(id, effect.token);
      return;
    case "abort":
      invoker.abort(id);
      return;
    case "end-after-step":
      invoker.endAfterStep(id, effect.token);
      return;
    case "retry-now":
      if (invoker.has(id)) invoker.retryNow(id);
      else invoker.stored.wake(leader, id);
      return;
    default:
      assertNever(effect);
  }
}
