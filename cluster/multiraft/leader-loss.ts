import type { ScheduledCall } from "#base/clock";
import type { ConfState, RawNode } from "#raft";
import type { GroupMembers } from "./group-members.ts";
import type { Replica } from "./replica.ts";
import type { ReplicaHost } from "./replica-host.ts";

/**
 * Milliseconds between the campaigns of two replicas. The delay lets one replica request votes
 * first, so that votes do not split.
 */
const STAGGER_MS = 60;
/**
 * The upper bound of each campaign's random jitter in milliseconds, so that many groups do not
 * campaign at the same moment.
 */
const SPREAD_MS = 20;
/**
 * Each retry of an election campaign waits this many milliseconds longer than the previous attempt.
 */
const RETRY_MS = 180;
const ATTEMPTS_MAX = 3;
/**
 * The factor by which Raft's timeouts for a leader or follower are stretched while that replica's
 * node is known to be alive.
 */
const LENIENT_PART = 4;

/**
 * Starts an election without waiting for the election timeout, once the replica learns that there
 * is no leader, as when the leader's node goes down. Replicas take turns, in an order that differs
 * by group, so that the groups of a lost node spread over the other nodes. After a few attempts,
 * the election timeout takes over.
 */
export class LeaderLossCampaigner {
  readonly #host: ReplicaHost;
  readonly #replica: Replica;
  readonly #members: GroupMembers;
  #timer: ScheduledCall | undefined;
  #ticks = 0;

  constructor(host: ReplicaHost, replica: Replica, members: GroupMembers) {
    this.#host = host;
    this.#replica = replica;
    this.#members = members;
  }

  /**
   * Schedules this replica's campaign, and cancels any earlier one.
   * @param leaderId the replica that led; 0 for none
   */
  start(node: RawNode, members: ConfState, leaderId: number): void {
    this.cancel();
    const { group, replicaId } = this.#replica;
    const candidates = members.voters.filter((id) => id !== leaderId);
    const position = candidates.indexOf(replicaId);
    if (position === -1) return;
    const rank = (position + group) % candidates.length;
    this.#schedule(node, rank * STAGGER_MS, ATTEMPTS_MAX);
  }

  /**
   * Cancels the pending campaign once the core knows a leader. The campaign could otherwise disturb
   * the replica to which that leader transfers leadership.
   */
  note(node: RawNode): void {
    if (node.leaderId !== 0) this.cancel();
  }

  /**
   * Ticks the Raft core, but makes it slower to time out replicas whose node is alive. Their
   * messages may be delayed by large entries, or because a node is short of CPU time.
   */
  tick(node: RawNode): void {
    const { electionTicks } = this.#host.limits;
    this.#ticks++;
    if (node.role === "leader") {
      // Report peers on live nodes as active, so that late messages do not fail the quorum check.
      // Skip that in one of every `LENIENT_PART` periods of two election timeouts, to still detect
      // stopped replicas.
      const isStrict = Math.floor(this.#ticks / (2 * electionTicks)) % LENIENT_PART === 0;
      if (!isStrict) this.#vouchForPeers(node);
    } else if (this.#members.isAlive(node.leaderId) && this.#ticks % LENIENT_PART !== 0) return;
    node.tick();
  }

  #vouchForPeers(node: RawNode): void {
    for (const id of this.#members.peers) if (this.#members.isAlive(id)) node.reportActive(id);
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedule(node: RawNode, waitMs: number, attemptsLeft: number): void {
    const delayMs = waitMs + this.#host.random.nextBelow(SPREAD_MS);
    this.#timer = this.#host.after(delayMs, () => {
      this.#timer = undefined;
      if (node.leaderId !== 0) return;
      this.#replica.campaign();
      if (attemptsLeft > 1) this.#schedule(node, RETRY_MS + delayMs, attemptsLeft - 1);
    });
  }
}
