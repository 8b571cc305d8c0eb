import type { InvocationId, LimitGrant } from "#core/model/index";
import type { Effect, PartitionState, RetentionExpiry, Timer } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { PartitionRequest } from "../client.ts";
import { traitsOfRequest } from "../rpc/request-kinds.ts";
import { clusterPausedError } from "./refusals.ts";

/**
 * Decides what a leader holds back while the cluster is paused. For every service that has not been
 * resumed, it holds attempts, timers, schedules, retention, and calls from outside.
 *
 * Records are still applied. Messages between invocations therefore still arrive, and operators can
 * cancel, kill, purge and change state. Any resulting work runs once the service is resumed.
 */
export class PausedServices {
  /** The resumed services, which may run. */
  readonly released: ReadonlySet<string>;
  readonly #store: PartitionStore;

  constructor(released: ReadonlySet<string>, store: PartitionStore) {
    this.released = released;
    this.#store = store;
  }

  /**
   * Rejects with `CLUSTER_PAUSED` if the request is a call, a signal or a wait for a service that
   * is still paused.
   */
  async admit(request: PartitionRequest): Promise<void> {
    const kind = traitsOfRequest(request);
    const owner = kind.owner(request);
    if (!kind.isHeld || owner === "cluster") return;
    const service =
      "service" in owner
        ? owner.service
        : await this.#store.readStored((state) => serviceOf(state, owner.invocationId));
    // If the invocation is unknown, let the request through to get its usual reply. Refuse it only
    // if no service has been resumed yet.
    if (service === undefined && this.released.size > 0) return;
    if (!this.#runs(service)) throw clusterPausedError(this.#store.partitionId, service);
  }

  /** Returns true if the effect would start an attempt of a service that is still paused. */
  holds(effect: Effect): boolean {
    return effect.kind === "invoke" && !this.#runs(effect.target.service);
  }

  /** Returns the timers or expiries that belong to resumed services. */
  async select<Item extends Timer | RetentionExpiry>(
    items: readonly Item[],
  ): Promise<readonly Item[]> {
    const store = this.#store;
    const all: readonly (Timer | RetentionExpiry)[] = items;
    await Promise.all([
      store.invocations.preload(
        all.flatMap((item) => ("invocationId" in item ? item.invocationId : [])),
      ),
      store.schedules.preload(all.flatMap((item) => ("scheduleId" in item ? item.scheduleId : []))),
    ]);
    // Look up each item's service in a separate read, since the cache may not hold all rows at
    // once.
    const owners = await Promise.all(
      all.map((item) => store.readStored((state) => ownerOf(state, item))),
    );
    // Timers of flow control leases fire even for paused services, since calls of resumed services
    // may wait for those slots.
    return items.filter(({ kind }, index) => kind === "claims" || this.#runs(owners[index]));
  }

  #runs(service: string | undefined): boolean {
    return service !== undefined && this.released.has(service);
  }
}

/**
 * The most limit grants (admissions by a limit) that are remembered during a cluster pause.
 * Invocations beyond that request admission again when they are resumed.
 */
const UNUSED_GRANTS_MAX = 100_000;

/**
 * Keeps the limit grants of attempts that a cluster pause holds back, so they are charged only
 * once.
 */
export class UnusedLimitGrants {
  readonly #grants = new Map<InvocationId, LimitGrant>();

  /** Remembers the grant in an effect that is being held back, if it has one. */
  note(effect: Effect): void {
    if (effect.kind !== "invoke" || effect.grant === undefined) return;
    if (this.#grants.size < UNUSED_GRANTS_MAX) this.#grants.set(effect.invocationId, effect.grant);
  }

  /**
   * Drops an invocation's grant and returns whether it had one. It must then request its limits
   * again.
   */
  forget(id: InvocationId): boolean {
    return this.#grants.delete(id);
  }

  /**
   * Removes an invocation's grant, and returns it if it belongs to this attempt.
   *
   * @param token the attempt token, which is the index of the record that let the invocation start
   */
  take(id: InvocationId, token: number): LimitGrant | undefined {
    const grant = this.#grants.get(id);
    this.#grants.delete(id);
    return grant?.index === token ? grant : undefined;
  }
}

/**
 * Returns the service that a timer or expiry belongs to. A schedule belongs to the service it
 * calls.
 */
function ownerOf(state: PartitionState, item: Timer | RetentionExpiry): string | undefined {
  // A stream belongs to no service, so it is held until the whole cluster is resumed.
  if (item.kind === "stream") return undefined;
  if (item.kind === "group") return state.groups.get(item.groupId)?.service;
  if (item.kind !== "schedule") return serviceOf(state, item.invocationId);
  return state.schedules.get(item.scheduleId)?.definition.call.service;
}

function serviceOf(state: PartitionState, id: InvocationId): string | undefined {
  return state.invocations.get(id)?.metadata.target.service;
}
