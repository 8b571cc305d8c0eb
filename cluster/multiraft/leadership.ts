import type { RawNode } from "#raft";
import type { LeadershipChange, StateMachine } from "./state-machine.ts";

const NO_LEADER: LeadershipChange = { isLeader: false, term: 0, leaderNode: undefined };

/**
 * Notifies a state machine of leadership changes. It announces this replica as leader only once
 * every entry of earlier terms is applied.
 */
export class LeadershipAnnouncer {
  readonly #machine: StateMachine;
  #announced = NO_LEADER;
  #isLeader = false;
  /** Term in which this replica leads; zero when it does not. */
  #term = 0;
  /** First index of this replica's leadership. All entries below it are from earlier terms. */
  #since = Number.POSITIVE_INFINITY;

  constructor(machine: StateMachine) {
    this.#machine = machine;
  }

  /** True while proposals are accepted. */
  get isLeader(): boolean {
    return this.#isLeader;
  }

  /**
   * Records the Raft core's current role and term. Returns false only if this replica still leads
   * in the same term.
   */
  note(node: RawNode): boolean {
    const isLeading = node.role === "leader";
    if (isLeading && node.term === this.#term) return false;
    this.#isLeader = false;
    // A new leader's last entry is the no-op entry of its term, since it accepts no proposals yet.
    this.#term = isLeading ? node.term : 0;
    this.#since = isLeading ? node.lastIndex : Number.POSITIVE_INFINITY;
    return true;
  }

  /**
   * Notifies the state machine if the leadership has changed since the last notification. Call it
   * only while the state machine is not applying.
   */
  announce(appliedIndex: number, coreTerm: number, leaderNode: number | undefined): void {
    const isLeader = appliedIndex >= this.#since;
    const term = isLeader ? this.#term : coreTerm;
    const known = this.#announced;
    const isSameLeadership = known.isLeader === isLeader && (!isLeader || known.term === term);
    if (isSameLeadership && known.leaderNode === leaderNode) return;
    if (known.isLeader && isLeader) this.#notify({ isLeader: false, term, leaderNode: undefined });
    this.#isLeader = isLeader;
    this.#notify({ isLeader, term, leaderNode });
  }

  /** Refuses proposals from now on, without notifying the state machine. */
  suspend(): void {
    this.#isLeader = false;
  }

  /**
   * Ends leadership permanently after a failure, and notifies the state machine if this replica
   * led.
   */
  end(term: number): void {
    this.#isLeader = false;
    if (this.#announced.isLeader) this.#notify({ ...NO_LEADER, term });
  }

  #notify(change: LeadershipChange): void {
    this.#announced = change;
    this.#machine.onLeadership(change);
  }
}
