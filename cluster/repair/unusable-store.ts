/** Lets a node that cannot run on its store ask its peers before it gives up any replica. */
import { sleep } from "#async/sleep";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { KeyValueEngine } from "#engine";
import type { NodeTransport } from "#transport";
import type { NodeInfo } from "../membership/membership.ts";
import { resolveNodeAddresses } from "../membership/shared-name.ts";
import { requestNodeReports } from "../placement/controller.ts";
import { METADATA_GROUP } from "../placement/replica-locations.ts";
import { findImageSource, type ImageSource } from "./image-exchange.ts";
import {
  describeNeeded,
  type ReplaceStoreOptions,
  readStoredReplicas,
  type StoredReplica,
  tryOpenStore,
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
const SEED_TIMEOUT_MS = 5_000;
const NO_CONTACT =
  "This node reaches no other: start them, or name a running one in metadata-client.addresses";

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
    const peers = transport?.peers() ?? [];
    const isCutOff = peers.every(({ nodeId }) => !transport?.isAlive(nodeId));
    onWaiting(isCutOff ? `${obstacle}. ${NO_CONTACT}` : obstacle);
    await meetPeers(parts, await connect());
    await sleep(scheduler, pauseMs, signal);
    if (engine !== undefined) continue;
    const opened = await tryOpenStore(parts);
    if (opened !== undefined) return { opened };
  }
}

/** Dials the members that the seeds list, since none of them dials a node whose address is new. */
async function meetPeers(
  { options, directory }: ReplaceStoreOptions,
  transport: NodeTransport,
): Promise<void> {
  // A custom transport has its own host names.
  const resolve = async (seed: string) =>
    options.createTransport === undefined ? resolveNodeAddresses(seed) : [seed];
  const seeds = (await Promise.all((options.seedAddresses ?? []).map(resolve))).flat();
  await Promise.allSettled(
    seeds.map(async (seed) => {
      const target = { address: seed, service: "nodes.list" };
      const reply = await transport.callAddress(target, encodeJson({}), {
        timeoutMs: SEED_TIMEOUT_MS,
      });
      for (const { nodeId, address } of decodeJson<{ nodes: NodeInfo[] }>(reply).nodes) {
        if (nodeId === directory.identity.nodeId || address === "") continue;
        transport.setPeer(nodeId, { address, generation: 0 });
      }
    }),
  );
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
