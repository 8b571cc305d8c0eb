/** The address and identity details of a peer that are available before connecting. */
export interface PeerAddress {
  /** `host:port`, optionally prefixed with `http://`. */
  readonly address: string;
  /**
   * The lowest generation (restart counter) that is accepted for the node, or 0 if unknown. With 0,
   * an address that the peer has announced itself takes precedence over `address`, unless the peer
   * is down.
   */
  readonly generation: number;
  /**
   * Identifies the peer's host machine, by the name of the first node on it. Absent if the peer is
   * the only node there, or if unknown.
   */
  readonly machine?: string | undefined;
}

/**
 * A peer is `connecting` until the first connection or failure, and then `up` or `down`. While
 * there is nothing to send to it, a peer is `unused`: it has no connection and counts as alive.
 */
export type PeerState = "unused" | "connecting" | "up" | "down";

/**
 * The reason why a peer went up or down.
 *
 * - `refused`: the connection broke and the port refuses new connections, so the process is gone.
 * - `silent`: nothing was received for a while, so the peer is frozen, unreachable or overloaded.
 * - `restarted`: a newer generation responds, so the peer's in-memory state is lost. The peer goes
 *   down, and up again once it is connected.
 * - `reconnected`: the connection broke and was restored immediately, so the peer stayed up.
 *   Everything in flight is lost, including Raft messages.
 */
export type PeerChangeCause =
  "connected" | "reconnected" | "refused" | "silent" | "restarted" | "removed";

/** A peer went up or down, or messages to it were lost. */
export interface PeerChange {
  readonly nodeId: number;
  readonly isAlive: boolean;
  readonly cause: PeerChangeCause;
  /** The highest generation seen for the peer. */
  readonly generation: number;
}

/** The status of the connection to one peer. Counters are totals since the process started. */
export interface PeerStatus {
  readonly nodeId: number;
  readonly state: PeerState;
  readonly address: string;
  /** The highest generation seen for the peer, or 0. */
  readonly generation: number;
  /**
   * The round-trip time of the last ping, excluding the time that the peer held it. 0 if unknown.
   */
  readonly rttMs: number;
  /** Why the last attempt to connect failed. Undefined once an attempt has succeeded. */
  readonly dialError: string | undefined;
  /** True while the peer's messages arrive, even if this node cannot connect to it. */
  readonly isHeard: boolean;
  /** The fraction of time in which the peer is busy, as of its last ping. 0 if unknown. */
  readonly busyShare: number;
  /** Bytes of encoded Raft messages and calls that are queued for sending. */
  readonly queuedBytes: number;
  readonly raftMessagesSent: number;
  readonly raftMessagesDropped: number;
  readonly raftMessagesReceived: number;
  /** Stream messages that carried Raft messages; one per turn of the event loop. */
  readonly raftBatchesSent: number;
  readonly callsSent: number;
  readonly callsPending: number;
}

/** Manages the set of peers, and reports their liveness. */
export interface NodePeers {
  /**
   * Adds a peer or changes its address. The peer is connected immediately, or when it is first
   * needed.
   */
  setPeer(nodeId: number, peer: PeerAddress): void;
  /** Drops the connection and refuses the node until `setPeer` names it again. */
  removePeer(nodeId: number): void;
  /**
   * True while the connection works in both directions, so that pings are echoed in time. Also true
   * for unused peers.
   */
  isAlive(nodeId: number): boolean;
  /** All peers by ascending node id. */
  peers(): readonly PeerStatus[];
  /** Calls back after every change until the returned function is called. */
  onPeerChange(callback: (change: PeerChange) => void): () => void;
}
