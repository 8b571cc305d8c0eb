/**
 * Watches for stalled calls in the limits and groups whose coordinator partitions this node leads.
 */
import type { Clock } from "#base/clock";
import { plural } from "#base/plural";
import type { ReadPace } from "#runtime/partition-store/index";
import { type Inspector, queryInspector } from "../inspection/inspectors.ts";
import type { PartitionHost } from "../partition-host.ts";
import type { CallStatus } from "./call-status.ts";
import { coordinatorPartitions } from "./limit-queries.ts";
import { findLocalCoordinator, PacedSampler } from "./sampler.ts";
import {
  type CallGroupCounts,
  type Stall,
  type StalledHolder,
  StallSearch,
} from "./stall-search.ts";

const STALLS = "limits.stalls";
/** A round begins every ten seconds, or less often if rounds take long. */
const PACE = { restMsMin: 10_000, restFactor: 20, restMsMax: 120_000 };

/**
 * Periodically searches each partition that this node leads for stalls (calls that wait for a limit
 * or a group and make no progress), and keeps the findings for health checks.
 */
export class StallMonitor {
  readonly #host: PartitionHost;
  readonly #hasGroups: () => boolean;
  readonly #sampler: PacedSampler;
  /** Searches by partition. `store` is compared to detect that a replica was replaced. */
  #searches = new Map<number, { readonly store: object; readonly search: StallSearch }>();

  readonly inspectors: Readonly<Record<string, Inspector>> = {
    [STALLS]: async ({ partitionId }) => this.#searches.get(partitionId)?.search.stalls ?? [],
  };

  /**
   * @param hasGroups whether any registered handler uses call groups (debounce, batch or singleton)
   */
  constructor(host: PartitionHost, clock: Clock, hasGroups: () => boolean) {
    this.#host = host;
    this.#hasGroups = hasGroups;
    this.#sampler = new PacedSampler(clock, PACE, (nowMs) =>
      host.scans.round("stalls", (pace) => this.#search(nowMs, pace)),
    );
  }

  /** Searches if a round is due. */
  sampleIfDue(): Promise<void> {
    return this.#sampler.sampleIfDue();
  }

  /** The stalls of this node by partition, as of the last round. */
  get stalls(): readonly (readonly [partitionId: number, stalls: readonly Stall[]])[] {
    const all = Array.from(this.#searches, ([id, { search }]) => [id, search.stalls] as const);
    return all.filter(([, stalls]) => stalls.length > 0);
  }

  /**
   * Counts of call groups and their waiting calls by service, over the partitions that this node
   * leads, as of the last round.
   */
  get groups(): ReadonlyMap<string, CallGroupCounts> {
    const sums = new Map<string, CallGroupCounts>();
    for (const { search } of this.#searches.values()) {
      for (const [service, { groups, waiting }] of search.groups) {
        const sum = sums.get(service) ?? { groups: 0, waiting: 0 };
        sums.set(service, { groups: sum.groups + groups, waiting: sum.waiting + waiting });
      }
    }
    return sums;
  }

  /** Returns the stalls of the whole cluster. Omits partitions without a leader. */
  async all(): Promise<readonly Stall[]> {
    const partitionIds = this.#hasGroups()
      ? this.#host.allPartitionIds
      : coordinatorPartitions(this.#host);
    const answers = await Promise.allSettled(
      partitionIds.map((partitionId) =>
        queryInspector<Stall[]>(this.#host, {
          partitionId,
          name: STALLS,
          request: null,
          leaderTimeoutMs: 0,
        }),
      ),
    );
    return answers.flatMap((answer) => (answer.status === "rejected" ? [] : answer.value));
  }

  async #search(nowMs: number, pace: ReadPace): Promise<void> {
    const searches = new Map<number, { readonly store: object; readonly search: StallSearch }>();
    const hasGroups = this.#hasGroups();
    for (const partitionId of this.#host.partitionIds) {
      const coordinator = findLocalCoordinator(this.#host, partitionId, pace);
      if (coordinator === undefined) continue;
      const known = this.#searches.get(partitionId);
      const isKnown = known?.store === coordinator.store;
      const search = isKnown ? known.search : new StallSearch(this.#host, coordinator);
      await search.run(nowMs, hasGroups);
      searches.set(partitionId, { store: coordinator.store, search });
    }
    this.#searches = searches;
  }
}

/**
 * Describes a stall, such as `3 calls wait for the limit a, held by Agent/run inv_… (is paused)`.
 */
export function describeStall(stall: Stall): string {
  const { kind, name, waiting, oldest, holders, holderCount } = stall;
  const calls = `${waiting.toLocaleString("en")} ${plural(waiting, "call waits", "calls wait")}`;
  const where =
    kind === "limit"
      ? `for the limit ${name}, held by`
      : `in a group of ${handlerOf(oldest)} behind`;
  const others = holderCount > holders.length ? `, among ${holderCount} slots` : "";
  return `${calls} ${where} ${holders.map(describeHolder).join(" and ")}${others}`;
}

function describeHolder({ id, call, awaited }: StalledHolder): string {
  if (call === undefined) return `${id} (has ended)`;
  return `${handlerOf(call)} ${id} (${call.doing}${awaited ? `, which ${awaited.doing}` : ""})`;
}

/** Formats a call's service and handler. Omits the key, which may identify a user. */
function handlerOf({ target }: Pick<CallStatus, "target">): string {
  return `${target.service}/${target.handler}`;
}
