import {
  type ConfChange,
  type ConfState,
  EMPTY_CONF_STATE,
  type Message,
  type ProgressStatus,
  type RawNode,
} from "#raft";
import type { ReplicaHost } from "./replica-host.ts";

/** The members of a group, as of the applied entries, and their nodes. */
export class GroupMembers {
  readonly #host: ReplicaHost;
  readonly #group: number;
  readonly #replicaId: number;
  readonly #downAtMs = new Map<number, number>();
  #confState: ConfState = EMPTY_CONF_STATE;
  #peers: readonly number[] = [];
  #isVoter = false;
  /**
   * Node ids by replica id, learned from incoming messages, for replicas that this node cannot look
   * up yet.
   */
  #learnedNodes: Map<number, number> | undefined;

  constructor(host: ReplicaHost, group: number, replicaId: number) {
    this.#host = host;
    this.#group = group;
    this.#replicaId = replicaId;
  }

  get confState(): ConfState {
    return this.#confState;
  }

  get peers(): readonly number[] {
    return this.#peers;
  }

  /** True if this replica is a member of the group, and no learner. */
  get isVoter(): boolean {
    return this.#isVoter;
  }

  set(confState: ConfState): void {
    const { voters, votersOutgoing, learners } = confState;
    const all = new Set([...voters, ...votersOutgoing, ...learners]);
    this.#confState = confState;
    this.#isVoter = all.delete(this.#replicaId) && !learners.includes(this.#replicaId);
    this.#peers = [...all];
    for (const id of this.#downAtMs.keys()) if (!all.has(id)) this.#downAtMs.delete(id);
  }

  /** Whether a change takes the vote away from this replica, which is a voter now. */
  endsOwnVote({ operations, transition }: ConfChange): boolean {
    const { voters, votersOutgoing } = this.#confState;
    if (votersOutgoing.length > 0) return !voters.includes(this.#replicaId);
    const [only] = operations;
    // A change with several operations, or an explicitly joint change, only enters a joint
    // configuration, in which this replica still votes.
    if (operations.length !== 1 || transition !== "auto") return false;
    return only?.nodeId === this.#replicaId && only.kind !== "add-voter";
  }

  nodeOf(replicaId: number): number | undefined {
    return this.#host.nodeOf(this.#group, replicaId) ?? this.#learnedNodes?.get(replicaId);
  }

  /** Returns the id of the group's other replica that is on the given node, if any. */
  on(nodeId: number): number | undefined {
    return this.#peers.find((id) => this.nodeOf(id) === nodeId);
  }

  /** Whether a member's node is alive. */
  isAlive(replicaId: number): boolean {
    const nodeId = this.nodeOf(replicaId);
    return nodeId !== undefined && this.#host.isAlive(nodeId);
  }

  /** Returns the other members if all of their nodes are alive, otherwise `undefined`. */
  livePeers(): readonly number[] | undefined {
    return this.#peers.every((id) => this.isAlive(id)) ? this.#peers : undefined;
  }

  /**
   * Returns the leader's progress records of the other members. The result is empty on a
   * non-leader, and `undefined` if there are no other members.
   */
  followers(node: RawNode | undefined): readonly ProgressStatus[] | undefined {
    if (this.#peers.length === 0) return undefined;
    if (node?.role !== "leader") return [];
    return node.status().progress.filter(({ id }) => id !== this.#replicaId);
  }

  liveFollowers(node: RawNode | undefined): readonly ProgressStatus[] | undefined {
    return this.followers(node)?.filter(({ id }) => this.isAlive(id));
  }

  noteDown(replicaId: number): void {
    this.#downAtMs.set(replicaId, this.#host.nowMs());
  }

  giveUpOn(replicaId: number): void {
    this.#downAtMs.delete(replicaId);
  }

  /** Whether a member's node has gone down so recently that the log is kept for it. */
  isExpectedBack(replicaId: number): boolean {
    const downAtMs = this.#downAtMs.get(replicaId) ?? Number.NEGATIVE_INFINITY;
    return this.#host.nowMs() - downAtMs < this.#host.limits.keptForDownNodesMs;
  }

  /** Remembers the node from which a replica's message came. */
  learn({ from, type }: Message, fromNode: number): void {
    // In a `transfer-leader` message, `from` is the transfer's target, not the sender.
    const isKnown = this.#host.nodeOf(this.#group, from) !== undefined;
    if (isKnown || type === "transfer-leader") return;
    this.#learnedNodes ??= new Map();
    this.#learnedNodes.set(from, fromNode);
  }
}
