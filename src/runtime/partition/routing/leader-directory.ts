import type { ScheduledCall, Scheduler } from "#base/clock";
import type { PartitionLog } from "#cluster";

/** The part of this node's replica that the directory reads. */
export interface LocalReplica {
  readonly log: Pick<PartitionLog, "leaderNode">;
  /** True while this node serves requests as the leader. */
  readonly isLeader: boolean;
}

export interface LeaderDirectoryOptions {
  readonly nodeId: number;
  readonly scheduler: Scheduler;
  /** Returns the nodes that hold a replica, according to the partition table. */
  nodesOf(partitionId: number): readonly number[];
  replicaOf(partitionId: number): LocalReplica | undefined;
}

export const NONE_TRIED: ReadonlySet<number> = new Set();

/** The leaders of partitions, as far as this node knows; every entry is a hint. */
export class LeaderDirectory {
  readonly #options: LeaderDirectoryOptions;
  /** Leaders reported by other nodes, used when the local replica has no better hint. */
  readonly #heard = new Map<number, number>();
  readonly #waiters = new Map<number, Set<() => void>>();

  constructor(options: LeaderDirectoryOptions) {
    this.#options = options;
  }

  /**
   * Returns the node to try next: the most likely leader, then any node with a replica, which may
   * know the leader.
   *
   * @param tried nodes that did not lead a moment ago
   * @returns undefined when all nodes have been tried
   */
  candidate(partitionId: number, tried: ReadonlySet<number>): number | undefined {
    const { nodeId, nodesOf, replicaOf } = this.#options;
    const replica = replicaOf(partitionId);
    if (replica?.isLeader && !tried.has(nodeId)) return nodeId;
    const known = replica?.log.leaderNode;
    if (known !== undefined && known !== nodeId && !tried.has(known)) return known;
    const heard = this.#heard.get(partitionId);
    if (heard !== undefined && heard !== nodeId && !tried.has(heard)) return heard;
    return nodesOf(partitionId).find((other) => other !== nodeId && !tried.has(other));
  }

  /** Records a hint from another node, or from a leader that responded. */
  learn(partitionId: number, leaderNode: number): void {
    if (this.#heard.get(partitionId) !== leaderNode) this.#heard.set(partitionId, leaderNode);
  }

  /** Drops a hint that was wrong. */
  forget(partitionId: number, node: number): void {
    if (this.#heard.get(partitionId) === node) this.#heard.delete(partitionId);
  }

  /** True if this node has a replica, which learns of a new leader by itself. */
  hasReplica(partitionId: number): boolean {
    return this.#options.replicaOf(partitionId) !== undefined;
  }

  /** Wakes the requests that wait for a partition's leader, so that they try again. */
  wake(partitionId: number): void {
    const waiters = this.#waiters.get(partitionId);
    if (waiters === undefined) return;
    this.#waiters.delete(partitionId);
    for (const resolve of waiters) resolve();
  }

  /**
   * Wakes the requests that wait for a leader in any partition. The router calls this when it
   * closes.
   */
  wakeAll(): void {
    for (const partitionId of [...this.#waiters.keys()]) this.wake(partitionId);
  }

  /** Resolves at the next `wake`, or after `delayMs`. */
  wait(partitionId: number, delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const waiters = this.#waiters.get(partitionId) ?? new Set();
      this.#waiters.set(partitionId, waiters);
      let timer: ScheduledCall | undefined;
      const finish = () => {
        timer?.cancel();
        waiters.delete(finish);
        resolve();
      };
      timer = this.#options.scheduler.after(delayMs, finish);
      waiters.add(finish);
    });
  }
}
