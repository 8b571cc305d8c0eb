import type { Clock } from "#base/clock";

/** The part of a replica that `LogBacklog` uses. */
export interface BackloggedReplica {
  readonly appliedIndex: number;
  /** Records that the replica has proposed as leader and not yet applied. */
  readonly unappliedCount: number;
  /**
   * True while the replica refuses new calls because its proposals do not commit. The replica
   * clears the flag when it applies a record or stops leading.
   */
  isStuck: boolean;
}

const CHECK_MS = 500;
/**
 * A leader with unapplied records counts as stuck after this many checks in which it applied
 * nothing while other partitions did.
 */
const STUCK_CHECKS = 6;

interface Seen {
  readonly appliedIndex: number;
  readonly badChecks: number;
}

/**
 * Counts the records that a node's leaders have proposed and not yet applied. `Admission` keeps
 * this count within a window.
 *
 * A partition whose followers do not write would fill the window permanently and slow down every
 * call on the node. Such a partition is marked as stuck: it is left out of the count and refuses
 * new calls instead. If no replica advances, for example because the disk stalls, none is marked,
 * and calls wait.
 */
export class LogBacklog {
  readonly #clock: Clock;
  readonly #replicas: () => Iterable<BackloggedReplica>;
  readonly #seen = new WeakMap<BackloggedReplica, Seen>();
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, replicas: () => Iterable<BackloggedReplica>) {
    this.#clock = clock;
    this.#replicas = replicas;
  }

  get count(): number {
    let count = 0;
    for (const { isStuck, unappliedCount } of this.#replicas()) {
      if (!isStuck) count += unappliedCount;
    }
    return count;
  }

  /** Marks stuck replicas. Call it repeatedly while the backlog delays calls. */
  findStuck(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#checkedAtMs < CHECK_MS) return;
    this.#checkedAtMs = nowMs;
    const replicas = [...this.#replicas()];
    const hasMoved = (replica: BackloggedReplica) =>
      replica.appliedIndex !== this.#seen.get(replica)?.appliedIndex;
    if (!replicas.some(hasMoved)) return;
    for (const replica of replicas) {
      const { appliedIndex, unappliedCount } = replica;
      const isBad = unappliedCount > 0 && !hasMoved(replica);
      const badChecks = isBad ? (this.#seen.get(replica)?.badChecks ?? 0) + 1 : 0;
      this.#seen.set(replica, { appliedIndex, badChecks });
      if (badChecks >= STUCK_CHECKS) replica.isStuck = true;
    }
  }
}
