/** Remembers which address leads each partition, and which addresses have failed. */

/** An ingress address that the user has listed. */
export interface NodeAddress {
  /** The URL has no trailing slash. */
  readonly url: string;
  /** The first request after this time asks the node for the leaders. */
  askAtMs: number;
  avoidedUntilMs: number;
  responseCount: number;
}

const LEADERS = /^node=(\d+); leaders=(\d+(?:,\d+)*)(?:;|$)/;
const UNKNOWN = 0;
/** A cluster that keeps replacing its nodes uses ever new ids, so the picker starts over here. */
const NODE_IDS_MAX = 4_096;

/**
 * Picks the address for each request. Nodes name leaders only by node id, and an id gets an address
 * only when that node has answered there. So no response can direct a request to an address that is
 * not listed. With `worker.threads`, several ids have the same address.
 */
export class NodePicker {
  readonly addresses: readonly NodeAddress[];
  readonly #addressByNode = new Map<number, NodeAddress>();
  /** The node id of each partition's leader. Partitions divide the keys into equal ranges. */
  #leaders: readonly number[] = [UNKNOWN];
  #nextPartition = 0;
  #nextAddress = 0;

  constructor(urls: readonly string[]) {
    this.addresses = urls.map((url) => ({ url, askAtMs: 0, avoidedUntilMs: 0, responseCount: 0 }));
  }

  /**
   * Returns the address of the key's leader. If that is unknown or has failed, the addresses take
   * turns, which also reveals their node ids.
   *
   * @param tried must not contain all addresses
   */
  pick(
    partitionKey: bigint | undefined,
    tried: readonly NodeAddress[],
    nowMs: number,
  ): NodeAddress {
    const untried = this.addresses.filter((address) => !tried.includes(address));
    const working = untried.filter(({ avoidedUntilMs }) => avoidedUntilMs <= nowMs);
    const candidates = working.length > 0 ? working : untried;
    const leader = this.#addressByNode.get(this.#leaderOf(partitionKey));
    if (leader !== undefined && candidates.includes(leader)) return leader;
    return candidates[this.#nextAddress++ % candidates.length] as NodeAddress;
  }

  /** Reads the header `stet-leaders` of a response from `address`. */
  learn(address: NodeAddress, header: string): void {
    const [, node, list] = LEADERS.exec(header) ?? [];
    if (list === undefined) return;
    const nodeId = Number(node);
    if (this.#addressByNode.size >= NODE_IDS_MAX) this.#addressByNode.clear();
    this.#addressByNode.set(nodeId, address);
    const reported = list.split(",").map(Number);
    const known = reported.length === this.#leaders.length ? this.#leaders : [];
    // A node knows only the partitions of which it has a replica. Keep what other nodes have said
    // about the rest, unless they named this node.
    this.#leaders = reported.map((leader, index) =>
      leader !== UNKNOWN || known[index] === nodeId ? leader : (known[index] ?? UNKNOWN),
    );
  }

  /** Requests without a key go to the leaders in turn, and so avoid a node that leads nothing. */
  #leaderOf(partitionKey: bigint | undefined): number {
    const count = this.#leaders.length;
    const index =
      partitionKey === undefined
        ? this.#nextPartition++ % count
        : Number((partitionKey * BigInt(count)) >> 64n);
    return this.#leaders[index] as number;
  }
}
