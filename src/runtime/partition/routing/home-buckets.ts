import type { Clock } from "#base/clock";
import type { PartitionTable } from "#cluster";
import { SERVICE_BUCKET_COUNT, servicePartitionKey } from "#core/model/index";
import type { NodeInvoker } from "#runtime/invoker/index";
import type { NodeLoads, PartitionPeers } from "./partition-router.ts";

/** What decides whether fresh calls stay with the node that took them. */
export interface HomeBucketsOptions {
  readonly clock: Clock;
  readonly table: PartitionTable;
  isLedHere(partitionId: number): boolean;
  readonly peers: Pick<PartitionPeers, "load">;
  readonly invoker: Pick<NodeInvoker, "statistics">;
}

/** Time between two looks at how busy the nodes are. */
const LOOK_MS = 1_000;
/** A node that is less busy than this has time for all calls that it takes. */
const BUSY_SHARE_MIN = 0.5;
/** How much busier than the mean a node may be before it gives calls away. */
const BUSIER_MAX = 1.25;
/** Attempts that wait for long take room, and hardly any time: the rest is left to others. */
const ATTEMPT_SHARE_MAX = 0.5;
const SERVICES_MAX = 1_000;

/**
 * Buckets of plain services that lead to partitions of this node: a call that gets one of them is
 * not sent to another node. A node that is busier than the others gives some calls away.
 */
export class HomeBuckets {
  readonly #options: HomeBucketsOptions;
  readonly #byService = new Map<string, Uint8Array>();
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #share = 1;
  /** Grows by the share with each call; one that makes it whole stays here. */
  #credit = 0;

  constructor(options: HomeBucketsOptions) {
    this.#options = options;
  }

  /** A byte per bucket, 1 if it leads here; undefined if the next call may go anywhere. */
  next(service: string): Uint8Array | undefined {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#lookedAtMs >= LOOK_MS) {
      this.#lookedAtMs = nowMs;
      this.#share = this.#findShare();
    }
    this.#credit += this.#share;
    if (this.#credit < 1) return undefined;
    this.#credit -= 1;
    return this.#bucketsOf(service);
  }

  /** A partition has got another leader. */
  forget(): void {
    this.#byService.clear();
    this.#lookedAtMs = Number.NEGATIVE_INFINITY;
  }

  #findShare(): number {
    const { table, isLedHere, peers, invoker } = this.#options;
    const ledCount = table.partitions.filter(({ partitionId }) => isLedHere(partitionId)).length;
    // A node that leads all partitions or none has no choice.
    if (ledCount === 0 || ledCount === table.count) return 0;
    const { invocations, concurrentAttemptsMax } = invoker.statistics();
    if (invocations > concurrentAttemptsMax * ATTEMPT_SHARE_MAX) return 0;
    return peers.load === undefined ? 1 : homeShare(peers.load());
  }

  #bucketsOf(service: string): Uint8Array {
    let buckets = this.#byService.get(service);
    if (buckets === undefined) {
      const { table, isLedHere } = this.#options;
      buckets = Uint8Array.from({ length: SERVICE_BUCKET_COUNT }, (_, bucket) =>
        isLedHere(table.partitionIdOf(servicePartitionKey(service, bucket))) ? 1 : 0,
      );
      if (this.#byService.size >= SERVICES_MAX) this.#byService.clear();
      this.#byService.set(service, buckets);
    }
    return buckets;
  }
}

/** Share of the calls taken by a node that stay there. */
export function homeShare({ own, others }: NodeLoads): number {
  const mean = others.reduce((sum, share) => sum + share, own) / (others.length + 1);
  return own <= Math.max(BUSY_SHARE_MIN, mean * BUSIER_MAX) ? 1 : mean / own;
}
