import { ChurningMap } from "#base/churning-map";
import type { InvocationId } from "#core/model/index";
import type { ActiveInvocation } from "./active-invocation.ts";
import type { AttemptToken, InvokerHost } from "./invoker-contract.ts";

/**
 * Stays that are over, until their partition has applied their last report. Until then it has them
 * as invoked, and an invocation that the invoker does not know would show as waiting for a slot.
 */
export class LastReports {
  readonly #stays = new ChurningMap<InvocationId, ActiveInvocation>();

  add(stay: ActiveInvocation): void {
    this.#stays.set(stay.invocationId, stay);
  }

  stayOf(invocationId: InvocationId): ActiveInvocation | undefined {
    return this.#stays.get(invocationId);
  }

  stays(): ActiveInvocation[] {
    return this.#stays.values();
  }

  /** The oldest report of a stay is applied. */
  onApplied(invocationId: InvocationId, token: AttemptToken): void {
    const stay = this.#stays.get(invocationId);
    if (stay?.token === token && --stay.unappliedReports === 0) this.forget(invocationId);
  }

  forget(invocationId: InvocationId): void {
    this.#stays.delete(invocationId);
  }

  /** A partition that has lost its leadership tells of no further report. */
  forgetAll(host: InvokerHost): void {
    for (const stay of this.stays()) if (stay.host === host) this.forget(stay.invocationId);
  }
}
