import { ChurningMap } from "#base/churning-map";
import type { InvocationId } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { HandoverToken, InvokerHost } from "../invoker-contract.ts";

/**
 * Invocations that have left the invoker, until their partition applies their last report. Without
 * this list, they would show as waiting for a slot in the meantime.
 */
export class PendingFinalReports {
  readonly #invocations = new ChurningMap<InvocationId, ActiveInvocation>();

  add(active: ActiveInvocation): void {
    this.#invocations.set(active.invocationId, active);
  }

  activeOf(invocationId: InvocationId): ActiveInvocation | undefined {
    return this.#invocations.get(invocationId);
  }

  invocations(): ActiveInvocation[] {
    return this.#invocations.values();
  }

  /**
   * Notes that the partition has applied one report of an invocation, and forgets the invocation
   * after its last.
   */
  onApplied(invocationId: InvocationId, token: HandoverToken): void {
    const active = this.#invocations.get(invocationId);
    if (active?.token === token && --active.unappliedReports === 0) this.forget(invocationId);
  }

  forget(invocationId: InvocationId): void {
    this.#invocations.delete(invocationId);
  }

  /**
   * Drops the entries of a partition that lost leadership, since it will confirm no more reports.
   */
  forgetAll(host: InvokerHost): void {
    for (const active of this.invocations())
      if (active.host === host) this.forget(active.invocationId);
  }
}
