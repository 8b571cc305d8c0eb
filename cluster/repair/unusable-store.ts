/** Lets a node that cannot run on its store ask its peers before it gives up any replica. */
import { sleep } from "#async/sleep";
import type { KeyValueEngine } from "#engine";
import type { NodeTransport } from "#transport";
import { requestNodeReports } from "../placement/controller.ts";
import { METADATA_GROUP } from "../placement/replica-locations.ts";
import { findImageSource, type ImageSource } from "./image-exchange.ts";
import {
  describeNeeded,
  type ReplaceStoreOptions,
  readStoredReplicas,
  type StoredReplica,
} from "./replace-store.ts";
import { ReplacementCheck } from "./replacement-check.ts";

export interface UnusableStore {
  /** It is undefined if the store cannot be opened. */
  readonly engine: KeyValueEngine | undefined;
  /** Opens the node's transport, or returns the open one. */
  connect(): Promise<NodeTransport>;
  onWaiting(obstacle: string): void;
}

/** The groups that peers can send, why the store has to stay, or a store that opened after all. */
export type PeersAnswer =
  | { readonly covered: readonly number[] }
  | { readonly obstacle: string }
  | { readonly opened: KeyValueEngine };

/** The pause between two rounds doubles. The first is short, since peers need time to connect. */
const PAUSE_MS = { first: 250, max: 8_000 } as const;

/** Waits until each replica is readable here or on another node, unless it is an only copy. */
export async function awaitSources(
  parts: ReplaceStoreOptions,
  { engine, connect, onWaiting }: UnusableStore,
): Promise<PeersAnswer> {
  const { options, directory } = parts;
  const { scheduler, logger, signal } = options;
  const replicas = await readStoredReplicas(parts);
  // The metadata may be unreadable, but the ids of its replicas are those of the nodes.
  const members = replicas.find(({ group }) => group === METADATA_GROUP)?.holders ?? [];
  let transport: NodeTransport | undefined;
  const check = new ReplacementCheck({
    engine,
    signal,
    isAlive: (nodeId) => transport?.isAlive(nodeId) === true,
    async findSource(replica) {
      transport = await connect();
      const nodeIds = new Set([...members, ...transport.peers().map(({ nodeId }) => nodeId)]);
      nodeIds.delete(directory.identity.nodeId);
      const sources = await locateReplicas(replica, transport, [...nodeIds]);
      return findImageSource({ transport, logger }, replica, sources);
    },
  });
  for (let pauseMs: number = PAUSE_MS.first; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS.max)) {
    const needed = await check.findNeeded(replicas);
    if (needed === undefined) return { covered: check.coveredGroups };
    const obstacle = describeNeeded(needed, options);
    if (needed.isOnlyCopy) return { obstacle };
    onWaiting(obstacle);
    await sleep(scheduler, pauseMs, signal);
    if (engine !== undefined) continue;
    const opened = await parts.open(directory.enginePath).catch(() => undefined);
    if (opened !== undefined) return { opened };
  }
}

/** Asks nodes for their replicas of a group, since this node has no partition table. */
async function locateReplicas(
  { group }: StoredReplica,
  transport: NodeTransport,
  nodeIds: readonly number[],
): Promise<readonly ImageSource[]> {
  const living = nodeIds.filter((nodeId) => transport.isAlive(nodeId));
  if (group === METADATA_GROUP) return living.map((nodeId) => ({ nodeId, replicaId: nodeId }));
  return (await requestNodeReports(transport, living)).flatMap(({ nodeId, replicas }) =>
    replicas
      .filter(({ partitionId }) => partitionId === group - 1)
      .map(({ replicaId }) => ({ nodeId, replicaId })),
  );
}
