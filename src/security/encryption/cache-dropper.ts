/**
 * Drops the caches of decrypted contents when the key of a scope is destroyed.
 *
 * One drop is not enough, since a cache can be refilled from a node that still has the key. So
 * whenever a node discards the key, all nodes drop their caches again. The last such drop leaves
 * nothing.
 */
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Cluster } from "#cluster";
import type { DecryptedContentCaches } from "#core/model/index";
import type { ClusterKeys } from "./index.ts";

const SERVICE = "encryption.drop-caches";
const TIMEOUT_MS = 2_000;

/**
 * A message that the nodes `nodeIds` have discarded destroyed encryption keys from memory.
 * `destroyedCount` says how many, in order of destruction.
 */
interface Followed {
  readonly destroyedCount: number;
  readonly nodeIds: readonly number[];
}

type Keys = Pick<ClusterKeys, "onChange" | "destroyedScopes" | "encryption">;

export class DecryptedCacheDropper {
  readonly #caches: DecryptedContentCaches;
  readonly #keys: Keys;
  readonly #cluster: Pick<Cluster, "calls" | "membership">;
  /**
   * For each node, how many destroyed encryption keys it is known to have discarded. This node
   * drops its caches whenever a count rises.
   */
  readonly #counts = new Map<number, number>();

  constructor(
    caches: DecryptedContentCaches,
    keys: Keys,
    cluster: Pick<Cluster, "calls" | "membership">,
  ) {
    this.#caches = caches;
    this.#keys = keys;
    this.#cluster = cluster;
    cluster.calls.register(SERVICE, async (payload) => {
      this.#drop(decodeJson<Followed>(payload));
      return new Uint8Array();
    });
    keys.onChange(() => {
      const destroyedCount = this.#keys.destroyedScopes.length;
      const nodeIds = [cluster.membership.self.nodeId];
      if (destroyedCount > 0) void this.#dropEverywhere({ destroyedCount, nodeIds });
    });
  }

  /**
   * Makes all nodes drop their caches, and resolves with the nodes that have not confirmed it.
   *
   * @param pendingNodes nodes that may still have the key
   */
  async afterDestruction(
    scope: string,
    pendingNodes: readonly number[],
  ): Promise<readonly number[]> {
    const all = this.#nodeIds();
    const silent = await this.#dropEverywhere({
      destroyedCount: this.#keys.destroyedScopes.indexOf(scope) + 1,
      nodeIds: all.filter((nodeId) => !pendingNodes.includes(nodeId)),
    });
    return all.filter((nodeId) => pendingNodes.includes(nodeId) || silent.includes(nodeId));
  }

  /** Drops the caches on all nodes, and resolves with the nodes that did not respond. */
  async #dropEverywhere(followed: Followed): Promise<readonly number[]> {
    const { calls, membership } = this.#cluster;
    this.#drop(followed);
    const others = this.#nodeIds().filter((nodeId) => nodeId !== membership.self.nodeId);
    const answers = await Promise.allSettled(
      others.map((nodeId) =>
        calls.call({ nodeId, service: SERVICE }, encodeJson(followed), { timeoutMs: TIMEOUT_MS }),
      ),
    );
    return others.filter((_, i) => answers[i]?.status === "rejected");
  }

  /**
   * Drops the caches if the message reports a key that a node has newly discarded. Repeated
   * messages are ignored, since a drop also aborts running queries.
   */
  #drop({ destroyedCount, nodeIds }: Followed): void {
    const advanced = nodeIds.filter((nodeId) => (this.#counts.get(nodeId) ?? 0) < destroyedCount);
    if (advanced.length === 0) return;
    for (const nodeId of advanced) this.#counts.set(nodeId, destroyedCount);
    this.#caches.drop((scope) => this.#keys.encryption.problemOf(scope) !== undefined);
  }

  #nodeIds(): readonly number[] {
    return this.#cluster.membership.nodes().map(({ nodeId }) => nodeId);
  }
}
