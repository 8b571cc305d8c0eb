/** Finds the calls of a partition that the bound of their app holds up, and lets one pass. */
import type { InvocationId } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import { awaitedTicket } from "#core/state-machine/flow-control/claims";
import { hasLevelBit, limitRootOf } from "#core/state-machine/flow-control/tickets";
import type { PartitionState } from "#core/state-machine/index";
import type { LeaderTaskContext } from "./leader-task.ts";

/**
 * A call waits for a slot of its app first in flow control, and then on its node. It is `under-way`
 * once it needs neither.
 */
export type BoundStage = "in-cluster" | "on-node" | "under-way";

export class AppBoundGate {
  readonly #context: LeaderTaskContext;

  constructor(context: LeaderTaskContext) {
    this.#context = context;
  }

  /** Returns undefined for a call that waits for something else, or has ended. */
  stageOf(state: PartitionState, id: InvocationId): BoundStage | undefined {
    const ticket = this.#ticketAtBound(state, id);
    if (ticket !== undefined) return hasLevelBit(ticket.slotLevels, 0) ? "in-cluster" : "under-way";
    const slot = this.#context.services.invoker.slotOf(id);
    return slot && (slot.isHeld ? "under-way" : "on-node");
  }

  /** Lets a call's next attempt pass the stage at which it waits. */
  async pass(id: InvocationId): Promise<void> {
    const { store, services, apply } = this.#context;
    const slot = services.invoker.slotOf(id);
    if (slot?.isHeld === false) slot.passAppBound();
    const ticket = await store.readStored((state) => this.#ticketAtBound(state, id));
    if (ticket === undefined || !formatAllows(services.format(), "app-bounds")) return;
    const passing = { invocationId: id, level: limitRootOf(ticket.path) };
    await apply({ kind: "review-claims", reviewed: [], held: [], neverStarted: [], passing });
  }

  #ticketAtBound(state: PartitionState, id: InvocationId) {
    const metadata = state.invocations.get(id)?.metadata;
    const claims = metadata?.hasClaims ? state.limits.claims.get(id) : undefined;
    const held = claims && awaitedTicket(claims);
    if (metadata === undefined || held?.purpose !== "run") return undefined;
    const bound = this.#context.services.schema().appBounds?.get(metadata.target.service);
    return limitRootOf(held.ticket.path) === bound?.pattern ? held.ticket : undefined;
  }
}
