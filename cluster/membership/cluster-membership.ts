import type { NodePeers } from "#transport";
import type { DirectoryIdentity } from "./data-directory.ts";
import type { Membership, NodeInfo } from "./membership.ts";
import type { NodeRecord } from "./nodes-document.ts";

/**
 * The node's own description, from its configuration. It is available before the nodes document is.
 */
export type LocalNodeDescription = Pick<NodeInfo, "address" | "roles" | "location" | "machine">;

type MembershipListener = (nodes: readonly NodeInfo[]) => void;

export interface ClusterMembershipOptions {
  readonly identity: DirectoryIdentity;
  readonly description: LocalNodeDescription;
  readonly peers: NodePeers;
  /** Called with the error if a listener throws. */
  onListenerFailed(error: unknown): void;
  /** Called once if the node has no location configured, and so keeps its stored one. */
  onLocationKept(location: string): void;
}

/**
 * Combines the nodes document with the liveness that the transport observes. It also tells the
 * transport which peers to connect to.
 */
export class ClusterMembership implements Membership {
  readonly clusterName: string;
  readonly clusterFingerprint: bigint;
  readonly #options: ClusterMembershipOptions;
  readonly #listeners = new Set<MembershipListener>();
  readonly #stopWatching: () => void;
  #records: readonly NodeRecord[] = [];
  #nodes: readonly NodeInfo[];

  constructor(options: ClusterMembershipOptions) {
    this.#options = options;
    this.clusterName = options.identity.clusterName;
    this.clusterFingerprint = options.identity.clusterFingerprint;
    this.#nodes = [this.#describeSelf(undefined)];
    this.#stopWatching = options.peers.onPeerChange(() => this.#refresh());
  }

  get self(): NodeInfo {
    const { nodeId } = this.#options.identity;
    return this.#nodes.find((node) => node.nodeId === nodeId) ?? this.#describeSelf(undefined);
  }

  nodes(): readonly NodeInfo[] {
    return this.#nodes;
  }

  watch(callback: MembershipListener): () => void {
    const listener: MembershipListener = (nodes) => callback(nodes);
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Registers nodes as peers of the transport. Nodes on this machine go first, since the transport
   * monitors each machine through one of its nodes.
   */
  meet(nodes: readonly Pick<NodeRecord, "nodeId" | "address" | "machine">[]): void {
    const { identity, description, peers } = this.#options;
    const others = nodes.filter(({ nodeId, address }) => nodeId !== identity.nodeId && address);
    const isFar = (node: { machine?: string | undefined }) => node.machine !== description.machine;
    others.sort((left, right) => Number(isFar(left)) - Number(isFar(right)));
    for (const { nodeId, address, machine } of others) {
      peers.setPeer(nodeId, { address, generation: 0, machine });
    }
  }

  /**
   * Applies the node list from the metadata. Nodes that are missing from it are no longer members.
   *
   * @param burntIds the former members. A new node may have met one that none of its lists has.
   */
  update(records: readonly NodeRecord[], burntIds: readonly number[] = []): void {
    const { identity, peers } = this.#options;
    const former = peers.peers().filter(({ nodeId }) => burntIds.includes(nodeId));
    for (const { nodeId } of [...this.#records, ...former]) {
      if (nodeId === identity.nodeId || records.some((record) => record.nodeId === nodeId))
        continue;
      peers.removePeer(nodeId);
    }
    const isKnown = ({ nodeId, address, machine }: NodeRecord) => {
      const known = this.#records.find((record) => record.nodeId === nodeId);
      return known?.address === address && known.machine === machine;
    };
    this.meet(records.filter((record) => !isKnown(record)));
    this.#records = records;
    const { location: before } = this.self;
    this.#refresh();
    const { location } = this.self;
    if (before === "" && location !== "") this.#options.onLocationKept(location);
  }

  close(): void {
    this.#stopWatching();
    this.#listeners.clear();
  }

  #refresh(): void {
    const { identity, peers } = this.#options;
    const generations = new Map(peers.peers().map((peer) => [peer.nodeId, peer.generation]));
    const own = this.#records.find(({ nodeId }) => nodeId === identity.nodeId);
    const others = this.#records
      .filter(({ nodeId }) => nodeId !== identity.nodeId)
      .map(({ directoryId: _, ...record }) => ({
        ...record,
        generation: generations.get(record.nodeId) ?? 0,
        isAlive: peers.isAlive(record.nodeId),
      }));
    this.#nodes = [...others, this.#describeSelf(own)].sort(
      (left, right) => left.nodeId - right.nodeId,
    );
    for (const listener of this.#listeners) {
      try {
        listener(this.#nodes);
      } catch (error) {
        this.#options.onListenerFailed(error);
      }
    }
  }

  #describeSelf(record: NodeRecord | undefined): NodeInfo {
    const { identity, description } = this.#options;
    return {
      nodeId: identity.nodeId,
      nodeName: identity.nodeName,
      generation: identity.generation,
      ...description,
      location: description.location || (record?.location ?? ""),
      workerState: record?.workerState ?? "active",
      storageState: record?.storageState ?? "read-write",
      isAlive: true,
    };
  }
}
