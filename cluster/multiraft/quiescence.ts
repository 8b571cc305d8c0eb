import { createMessage, type Message, type RawNode } from "#raft";

/** The services that `Quiescence` needs from its replica. */
export interface QuiescenceHost {
  /** Ticks without work before the group quiesces; 0 for never. */
  readonly quietTicks: number;
  /** Returns the ids of the other members, or `undefined` if the node of any of them is down. */
  livePeers(): readonly number[] | undefined;
  send(message: Message): void;
  /** Called when the group leaves quiescence, and needs ticks again. */
  onWake(): void;
}

/**
 * The state of a group's quiescence.
 *
 * - `awake`: heartbeats are sent as usual.
 * - `settling`: each heartbeat of the leader asks the followers to rest, until all have confirmed.
 * - `resting`: there are no ticks and no messages.
 */
type RestState = "awake" | "settling" | "resting";

/**
 * Lets an idle group rest (quiesce), without ticks or heartbeats.
 *
 * When all members have the whole log and their nodes are alive, the leader asks them to rest: its
 * heartbeats carry the last log index as their `index`. A follower that has committed up to that
 * index rests, and confirms this in the `index` of its response. When all have confirmed, the
 * leader rests too. Any other event in the group ends the rest, and the leader's next heartbeats
 * then wake the followers. While the group rests, the nodes' failure detector replaces heartbeats.
 */
export class Quiescence {
  readonly #host: QuiescenceHost;
  #state: RestState = "awake";
  #idleTicks = 0;
  /** Followers that have confirmed that they are quiescent. */
  readonly #rested = new Set<number>();

  constructor(host: QuiescenceHost) {
    this.#host = host;
  }

  get isResting(): boolean {
    return this.#state === "resting";
  }

  /**
   * Counts a leader's tick. After `quietTicks` idle ticks in a row, the leader starts to quiesce
   * the group.
   */
  tickLeader(node: RawNode, hasWork: boolean): void {
    const { quietTicks } = this.#host;
    if (quietTicks === 0) return;
    const peers = hasWork || !node.isIdleLeader ? undefined : this.#host.livePeers();
    if (peers === undefined) {
      this.wake(node);
      return;
    }
    this.#idleTicks++;
    if (this.#idleTicks < quietTicks) return;
    if (this.#state === "awake") {
      this.#state = "settling";
      this.#rested.clear();
    }
    if (peers.every((peer) => this.#rested.has(peer))) this.#state = "resting";
  }

  /**
   * While the group is quiescing or quiescent, marks an outgoing heartbeat as a request to quiesce,
   * since a plain heartbeat would wake the followers. That includes the tick in which the leader
   * itself quiesces. Other messages are returned unchanged.
   */
  outgoing(node: RawNode, message: Message): Message {
    if (this.#state === "awake" || message.type !== "heartbeat") return message;
    const isPlain = message.context.length === 0 && message.commit === node.lastIndex;
    return isPlain ? { ...message, index: node.lastIndex } : message;
  }

  /**
   * Updates the quiescence state for an incoming message. Returns true if the message need not be
   * passed to the Raft core.
   */
  step(node: RawNode, message: Message): boolean {
    if (message.type === "heartbeat" && message.index > 0) {
      this.#stepRequest(node, message);
      return true;
    }
    if (this.#state === "awake") return false;
    if (message.type === "heartbeat-response" && message.context.length === 0) {
      const hasRested = message.index === node.lastIndex && message.term === node.term;
      if (hasRested) this.#rested.add(message.from);
      return this.#state === "resting";
    }
    this.wake(node);
    return false;
  }

  /** Resets the idle count, and wakes the group if it is settling or resting. */
  wake(node: RawNode): void {
    this.#idleTicks = 0;
    if (this.#state === "awake") return;
    const wasResting = this.isResting;
    this.#state = "awake";
    if (!wasResting) return;
    node.restartTimers();
    this.#host.onWake();
  }

  #stepRequest(node: RawNode, request: Message): void {
    if (!hasEverything(node, request)) {
      this.wake(node);
      // This follower cannot quiesce yet, so treat the request as a normal heartbeat. That updates
      // the commit index, which may be all that the follower lacks.
      node.step(request);
      return;
    }
    this.#state = "resting";
    const answer = createMessage("heartbeat-response", request.from);
    answer.from = node.id;
    answer.term = node.term;
    answer.index = request.index;
    this.#host.send(answer);
  }
}

/**
 * Whether this replica is a follower whose log ends at the leader's last index, and is fully
 * committed.
 */
function hasEverything(node: RawNode, request: Message): boolean {
  return (
    node.role === "follower" &&
    node.term === request.term &&
    node.leaderId === request.from &&
    node.commit === request.index &&
    node.lastIndex === request.index
  );
}
