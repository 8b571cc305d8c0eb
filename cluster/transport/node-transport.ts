import type { Duplex } from "node:stream";

import type { Clock, Scheduler } from "#base/clock";
import type { ClusterError } from "#base/cluster-error";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { NodeIdentity } from "./hello.ts";
import type { LinkSecurity } from "./link-security.ts";
import type { AddressCalls, NodeCalls } from "./node-calls.ts";
import type { NodePeers } from "./node-peers.ts";
import type { RaftTransport } from "./raft-transport.ts";
import type { SnapshotTransport } from "./snapshot-transport.ts";
import type { ToolWitness } from "./tool-witness.ts";

/** Times and bounds of the connections between nodes. */
export interface NodeTransportSettings {
  /** Milliseconds between pings; default 300. */
  readonly pingMs: number;
  /** Milliseconds between pings while neither node needs the other; default 10,000. */
  readonly restPingMs: number;
  /** Milliseconds without use after which a connection may close; default 60,000. */
  readonly idleMs: number;
  /** Milliseconds of silence after which a peer is down; default 1,200. */
  readonly silenceMs: number;
  /** Milliseconds until a connection must stand, greeting included; default 1,000. */
  readonly connectMs: number;
  /** Raft bytes that may wait per peer; the oldest are dropped beyond it. Default 8 MiB. */
  readonly raftQueueBytesMax: number;
  /** Bytes of calls that may wait per peer; further calls are `OVERLOADED`. Default 64 MiB. */
  readonly callQueueBytesMax: number;
  /** Calls per peer and direction that may wait for an answer; default 262,144. */
  readonly pendingCallsMax: number;
  /** Milliseconds without progress after which a snapshot is aborted; default 30,000. */
  readonly snapshotIdleMs: number;
}

export interface NodeTransportOptions {
  readonly identity: NodeIdentity;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Runs a function in the next turn of the event loop, after pending input was handled. */
  readonly defer: (run: () => void) => void;
  readonly random: Random;
  readonly logger: Logger;
  readonly settings?: Partial<NodeTransportSettings>;
  /** Protects connections; without it, they are plain text. */
  readonly security?: LinkSecurity | undefined;
  /** Name of the first node of this machine; left out for a node that is alone there. */
  readonly machine?: string | undefined;
  /** Share of the time in which this node has work to do, for the others; left out: none. */
  busyShare?(): number;
  /**
   * Nodes that share groups with this one, so that it has to notice at once when they fail. Others
   * are pinged only now and then, unless calls to them wait for an answer. Left out or `undefined`:
   * not known yet, and all connected nodes are pinged.
   */
  closeNodes?(): ReadonlySet<number> | undefined;
  /**
   * Has the last word on a node that greets as a member of this cluster: an error turns it away.
   * Nodes that no `setPeer` has named are admitted otherwise, for they may have just joined.
   */
  admit?(identity: NodeIdentity): ClusterError | undefined;
  /** Called while this node has no cluster, when a member takes it for another member. */
  onExpected?(caller: NodeIdentity): void;
  /**
   * Called when another node turns this one away, each time it tries.
   *
   * `STALE_GENERATION` means that a newer incarnation of this node has been seen: stop.
   * `NODE_REMOVED`, `CLUSTER_MISMATCH`, `PROTOCOL_MISMATCH` and `NODE_MISMATCH` need an operator.
   */
  onRefused?(error: ClusterError, address: string): void;
}

/** Everything nodes say to each other, over one implementation. */
export interface NodeTransport
  extends RaftTransport,
    NodeCalls,
    AddressCalls,
    SnapshotTransport,
    NodePeers {
  readonly identity: NodeIdentity;
  /** Changes who this node is, after it has joined; peers are connected anew. */
  identify(identity: NodeIdentity): void;
  /** Takes a connection to this node's port whose first bytes are HTTP/2's. */
  accept(socket: Duplex): void;
  /** Has a witness follow what tools ask this node for; left out where there are none. */
  watchTools?(witness: ToolWitness): void;
  /** Ends all connections; pending calls fail with `CLUSTER_CLOSED`. */
  close(): Promise<void>;
}
