import type { InvocationId, LimitGrant } from "#core/model/index";
import type { Effect, Expiry, PartitionState, Timer } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { PartitionRequest } from "../client.ts";
import { kindOf } from "../rpc/request-kinds.ts";
import { pausedRefusal } from "./refusals.ts";

/**
 * What a leader holds back while the cluster is paused: the attempts, timers, schedules and
 * retention of every service that is not released, and calls to it from outside.
 *
 * Records are applied as ever. So messages between invocations still arrive, and operators can
 * cancel, kill, purge and change state; what follows from that runs after the release.
 */
export class PausedServices {
  /** The services that run. */
  readonly released: ReadonlySet<string>;
  readonly #store: PartitionStore;

  constructor(released: ReadonlySet<string>, store: PartitionStore) {
    this.released = released;
    this.#store = store;
  }

  /** Rejects with `CLUSTER_PAUSED` if this is a call, a signal or a wait for a held service. */
  async admit(request: PartitionRequest): Promise<void> {
    const kind = kindOf(request);
    const owner = kind.owner(request);
    if (!kind.isHeld || owner === "cluster") return;
    const service =
      "service" in owner
        ? owner.service
        : await this.#store.readStored((state) => serviceOf(state, owner.invocationId));
    // An unknown invocation gets the usual answer, unless nothing runs at all.
    if (service === undefined && this.released.size > 0) return;
    if (!this.#runs(service)) throw pausedRefusal(this.#store.partitionId, service);
  }

  /** Whether an effect would start an attempt of a held service. */
  holds(effect: Effect): boolean {
    return effect.kind === "invoke" && !this.#runs(effect.target.service);
  }

  /** Those of the timers or expiries that belong to released services. */
  async select<Item extends Timer | Expiry>(items: readonly Item[]): Promise<readonly Item[]> {
    const store = this.#store;
    const all: readonly (Timer | Expiry)[] = items;
    await Promise.all([
      store.invocations.preload(
        all.flatMap((item) => ("invocationId" in item ? item.invocationId : [])),
      ),
      store.schedules.preload(all.flatMap((item) => ("scheduleId" in item ? item.scheduleId : []))),
    ]);
    // One by one: the cache may not keep them all.
    const owners = await Promise.all(
      all.map((item) => store.readStored((state) => ownerOf(state, item))),
    );
    // The lease of a held call ends too, since released calls may wait for its slots.
    return items.filter(({ kind }, index) => kind === "claims" || this.#runs(owners[index]));
  }

  #runs(service: string | undefined): boolean {
    return service !== undefined && this.released.has(service);
  }
}

/** Beyond these, an invocation asks its limits again when it is released. */
const UNUSED_GRANTS_MAX = 100_000;

/** What limits have granted to attempts that a pause holds back, so that they pay only once. */
export class UnusedGrants {
  readonly #grants = new Map<InvocationId, LimitGrant>();

  /** @param effect one that is held back */
  note(effect: Effect): void {
    if (effect.kind !== "invoke" || effect.grant === undefined) return;
    if (this.#grants.size < UNUSED_GRANTS_MAX) this.#grants.set(effect.invocationId, effect.grant);
  }

  /** Returns whether the invocation had a grant. It then has to ask its limits again. */
  forget(id: InvocationId): boolean {
    return this.#grants.delete(id);
  }

  /** @param token of its handover, which is the index of the record that let it go */
  take(id: InvocationId, token: number): LimitGrant | undefined {
    const grant = this.#grants.get(id);
    this.#grants.delete(id);
    return grant?.index === token ? grant : undefined;
  }
}

/** A schedule belongs to the service that it calls. */
function ownerOf(state: PartitionState, item: Timer | Expiry): string | undefined {
  // No service of this name is ever released by itself.
  if (item.kind === "stream") return undefined;
  if (item.kind === "group") return state.groups.get(item.groupId)?.service;
  if (item.kind !== "schedule") return serviceOf(state, item.invocationId);
  return state.schedules.get(item.scheduleId)?.definition.call.service;
}

function serviceOf(state: PartitionState, id: InvocationId): string | undefined {
  return state.invocations.get(id)?.metadata.target.service;
}
