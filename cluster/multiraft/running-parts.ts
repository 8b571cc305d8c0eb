import type { RawNode } from "#raft";
import type { Applier } from "./applier.ts";
import type { LeadershipAnnouncer } from "./leadership.ts";
import type { SnapshotExchange } from "./snapshot-exchange.ts";

/** The components of a replica that exist once it has started. */
export interface RunningReplicaParts {
  readonly node: RawNode;
  readonly applier: Applier;
  readonly leadership: LeadershipAnnouncer;
  readonly snapshots: SnapshotExchange;
}
