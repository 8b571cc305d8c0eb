import type { Clock } from "#base/clock";

/** What the backlog needs to know of a replica. */
export interface BackloggedReplica {
  readonly appliedIndex: number;
  /** Records that it has proposed as the leader, and not applied yet. */
  readonly unappliedCount: number;
  /** It refuses new calls. The replica ends this when it applies a record, or stops leading. */
  isStuck: boolean;
}

const LOOK_MS = 500;
/** A leader is stuck if, at so many looks, it has applied nothing while other replicas have. */
const STUCK_LOOKS = 6;

interface Seen {
  readonly appliedIndex: number;
  readonly badLooks: number;
}

/**
 * Counts the records that wait for the logs of a node, which `Admission` keeps few.
 *
 * A partition whose followers do not write would fill that window for good, and so slow down all
 * calls of the node. Such a partition is left out of the count, and refuses new calls instead.
 * When all replicas stand still, as behind a stalling disk, none is stuck: the calls wait.
 */
export class LogBacklog {
  readonly #clock: Clock;
  readonly #replicas: () => Iterable<BackloggedReplica>;
  readonly #seen = new WeakMap<BackloggedReplica, Seen>();
  #lookedAtMs = Number.NEGATIVE_INFINITY;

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

  /** Call it again and again while the backlog holds calls up. */
  findStuck(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#lookedAtMs < LOOK_MS) return;
    this.#lookedAtMs = nowMs;
    const replicas = [...this.#replicas()];
    const hasMoved = (replica: BackloggedReplica) =>
      replica.appliedIndex !== this.#seen.get(replica)?.appliedIndex;
    if (!replicas.some(hasMoved)) return;
    for (const replica of replicas) {
      const { appliedIndex, unappliedCount } = replica;
      const isBad = unappliedCount > 0 && !hasMoved(replica);
      const badLooks = isBad ? (this.#seen.get(replica)?.badLooks ?? 0) + 1 : 0;
      this.#seen.set(replica, { appliedIndex, badLooks });
      if (badLooks >= STUCK_LOOKS) replica.isStuck = true;
    }
  }
}
