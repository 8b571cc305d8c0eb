import type { Clock } from "#base/clock";
import type { PartitionTable } from "#cluster";
import { SERVICE_BUCKET_COUNT, servicePartitionKey } from "#core/model/index";
import type { NodeInvoker } from "#runtime/invoker/index";
import type { NodeLoads, PartitionPeers } from "./partition-router.ts";

export interface LocalBucketsOptions {
  readonly clock: Clock;
  readonly table: PartitionTable;
  isLedHere(partitionId: number): boolean;
  readonly peers: Pick<PartitionPeers, "load">;
  readonly invoker: Pick<NodeInvoker, "statistics">;
}

/** Time between two checks of the nodes' load. */
const CHECK_MS = 1_000;
/**
 * Below this load (from 0 to 1), a node routes all calls to plain services that it receives to
 * partitions that it leads.
 */
const BUSY_SHARE_MIN = 0.5;
/** A node passes calls to other nodes once its load exceeds the mean by this factor. */
const BUSIER_MAX = 1.25;
/**
 * A node stops preferring its own partitions for new calls once it uses more than this fraction of
 * its attempt slots. Load alone would miss waiting attempts, which take slots but hardly any CPU.
 */
const ATTEMPT_SHARE_MAX = 0.5;
const SERVICES_MAX = 1_000;
const ALL_BUCKETS = Array.from({ length: SERVICE_BUCKET_COUNT }, (_, bucket) => bucket);

/**
 * Keeps calls to plain services local. It lists the buckets of a service that map to partitions led
 * by this node; a call with such a bucket need not be forwarded. A node that is busier than its
 * peers lets some calls go to other nodes.
 */
export class LocalBuckets {
  readonly #options: LocalBucketsOptions;
  readonly #byService = new Map<string, Uint8Array>();
  /** The buckets of each service, by partition. */
  readonly #byPartition = new Map<string, ReadonlyMap<number, readonly number[]>>();
  #leadsAll = false;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #share = 1;
  /**
   * Accumulates the fraction of calls that should stay on this node. Each call adds `#share`, and
   * stays local if the sum reaches 1.
   */
  #credit = 0;

  constructor(options: LocalBucketsOptions) {
    this.#options = options;
  }

  /**
   * Decides whether the next call to a service should stay on this node. If so, it returns one byte
   * for each of the service's hash buckets, which is 1 if this node leads the bucket's partition.
   * It returns undefined if the call may go to any node.
   */
  next(service: string): Uint8Array | undefined {
    // If this node leads all partitions, preferring local ones changes nothing.
    return this.#staysNext() && !this.#leadsAll ? this.#bucketsOf(service) : undefined;
  }

  /**
   * Like `next`, for a call that prefers its caller's partition. It returns the buckets to choose
   * from: those of that partition, or all if the call may go to any node. It returns undefined if
   * the partition has no bucket of the service.
   */
  nextBeside(service: string, partitionId: number): readonly number[] | undefined {
    let byPartition = this.#byPartition.get(service);
    if (byPartition === undefined) {
      byPartition = Map.groupBy(ALL_BUCKETS, (bucket) => this.#partitionOf(service, bucket));
      if (this.#byPartition.size >= SERVICES_MAX) this.#byPartition.clear();
      this.#byPartition.set(service, byPartition);
    }
    const buckets = byPartition.get(partitionId);
    return buckets === undefined || this.#staysNext() ? buckets : ALL_BUCKETS;
  }

  #staysNext(): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#checkedAtMs >= CHECK_MS) {
      this.#checkedAtMs = nowMs;
      this.#share = this.#findShare();
    }
    this.#credit += this.#share;
    if (this.#credit < 1) return false;
    this.#credit -= 1;
    return true;
  }

  /**
   * Clears the cached bucket lists, and makes the next call check the load again. Call it when the
   * leader of a partition changes.
   */
  forget(): void {
    this.#byService.clear();
    this.#checkedAtMs = Number.NEGATIVE_INFINITY;
  }

  #findShare(): number {
    const { table, isLedHere, peers, invoker } = this.#options;
    const ledCount = table.partitions.filter(({ partitionId }) => isLedHere(partitionId)).length;
    this.#leadsAll = ledCount === table.count;
    if (this.#leadsAll) return 1;
    if (ledCount === 0) return 0;
    const { invocations, concurrentAttemptsMax } = invoker.statistics();
    if (invocations > concurrentAttemptsMax * ATTEMPT_SHARE_MAX) return 0;
    return peers.load === undefined ? 1 : localCallFraction(peers.load());
  }

  #partitionOf(service: string, bucket: number): number {
    return this.#options.table.partitionIdOf(servicePartitionKey(service, bucket));
  }

  #bucketsOf(service: string): Uint8Array {
    let buckets = this.#byService.get(service);
    if (buckets === undefined) {
      const { isLedHere } = this.#options;
      buckets = Uint8Array.from(ALL_BUCKETS, (bucket) =>
        isLedHere(this.#partitionOf(service, bucket)) ? 1 : 0,
      );
      if (this.#byService.size >= SERVICES_MAX) this.#byService.clear();
      this.#byService.set(service, buckets);
    }
    return buckets;
  }
}

/** Returns the fraction of a node's incoming calls that should stay local. */
export function localCallFraction({ own, others }: NodeLoads): number {
  const mean = others.reduce((sum, share) => sum + share, own) / (others.length + 1);
  return own <= Math.max(BUSY_SHARE_MIN, mean * BUSIER_MAX) ? 1 : mean / own;
}
