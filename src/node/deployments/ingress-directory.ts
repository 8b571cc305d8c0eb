/** Finds the advertised ingress address of each node, by querying the nodes. */

import type { ScheduledCall, Scheduler } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Cluster } from "#cluster";
import type { KnownNode } from "#runtime/invoker/index";

type ClusterParts = Pick<Cluster, "calls" | "membership">;

const SERVICE = "ingress.address";
const QUERY_TIMEOUT_MS = 2_000;
/**
 * The delay before a query is retried. A newly started node may be queried before its ingress is
 * open.
 */
const RETRY_MS = 1_000;
/**
 * The interval at which an unchanged list of nodes is sent again, to keep the connection alive. It
 * is below the idle timeout of proxies.
 */
const REPEAT_MS = 20_000;

/**
 * The ingress address that a node has reported. It holds for one generation of the node, that is,
 * until the node restarts.
 */
interface AdvertisedIngress {
  readonly generation: number;
  readonly ingress: string | undefined;
}

/**
 * Tracks the running nodes and their ingress addresses, but only while a handler process that has
 * dialled in subscribes to that list.
 *
 * Nodes of older versions cannot answer the query, so their address stays empty.
 */
export class IngressDirectory {
  readonly #cluster: ClusterParts;
  readonly #scheduler: Scheduler;
  readonly #advertised = new Map<number, AdvertisedIngress>();
  readonly #followers = new Set<() => void>();
  #ownIngress: string | undefined;
  #stopWatching: (() => void) | undefined;
  #retry: ScheduledCall | undefined;

  constructor(cluster: ClusterParts, scheduler: Scheduler) {
    this.#cluster = cluster;
    this.#scheduler = scheduler;
    cluster.calls.register(SERVICE, async () => encodeJson({ url: this.#ownIngress }));
  }

  /** Sets the address of this node. */
  advertise(url: string): void {
    this.#ownIngress = url;
    this.#notifyFollowers();
  }

  /**
   * Yields the list of running nodes, and again after every change. Also repeats it periodically,
   * so that the subscriber's connection is never idle.
   */
  async *follow(signal: AbortSignal): AsyncGenerator<readonly KnownNode[]> {
    let wake = (): void => undefined;
    const follower = (): void => wake();
    this.#join(follower);
    signal.addEventListener("abort", follower, { once: true });
    try {
      let last = "";
      while (!signal.aborted) {
        let isRepeating = false;
        const woken = new Promise<void>((resolve) => {
          wake = resolve;
        });
        const nodes = this.#nodes();
        const text = JSON.stringify(nodes);
        if (text !== last) yield nodes;
        last = text;
        const repetition = this.#scheduler.after(REPEAT_MS, () => {
          isRepeating = true;
          wake();
        });
        await woken;
        repetition.cancel();
        if (isRepeating) last = "";
      }
    } finally {
      signal.removeEventListener("abort", follower);
      this.#leave(follower);
    }
  }

  #nodes(): readonly KnownNode[] {
    const { membership } = this.#cluster;
    const { self } = membership;
    return membership
      .nodes()
      .filter(({ isAlive }) => isAlive)
      .map(({ nodeId }) => {
        const ingress =
          nodeId === self.nodeId ? this.#ownIngress : this.#advertised.get(nodeId)?.ingress;
        return { nodeId, ingress: ingress ?? "" };
      });
  }

  #join(follower: () => void): void {
    this.#followers.add(follower);
    if (this.#followers.size > 1) return;
    this.#stopWatching = this.#cluster.membership.watch(() => this.#queryNewNodes());
    this.#queryNewNodes();
  }

  #leave(follower: () => void): void {
    this.#followers.delete(follower);
    if (this.#followers.size > 0) return;
    this.#stopWatching?.();
    this.#retry?.cancel();
    this.#retry = undefined;
  }

  #notifyFollowers(): void {
    for (const follower of this.#followers) follower();
  }

  /** Queries the nodes that have started or restarted since their last query. */
  #queryNewNodes(): void {
    const { membership } = this.#cluster;
    for (const { nodeId, generation, isAlive } of membership.nodes()) {
      if (!isAlive || nodeId === membership.self.nodeId) continue;
      if (this.#advertised.get(nodeId)?.generation === generation) continue;
      this.#advertised.set(nodeId, { generation, ingress: undefined });
      void this.#query(nodeId, generation);
    }
    this.#notifyFollowers();
  }

  async #query(nodeId: number, generation: number): Promise<void> {
    let ingress: string | undefined;
    try {
      const target = { nodeId, service: SERVICE };
      const options = { timeoutMs: QUERY_TIMEOUT_MS };
      const reply = await this.#cluster.calls.call(target, new Uint8Array(), options);
      ingress = readUrl(reply);
    } catch {
      // The node has stopped again, is still starting, or its version is too old to respond.
    }
    if (this.#advertised.get(nodeId)?.generation !== generation) return;
    if (ingress === undefined) {
      this.#advertised.delete(nodeId);
      if (this.#followers.size > 0) this.#retryLater();
      return;
    }
    this.#advertised.set(nodeId, { generation, ingress });
    this.#notifyFollowers();
  }

  #retryLater(): void {
    this.#retry ??= this.#scheduler.after(RETRY_MS, () => {
      this.#retry = undefined;
      this.#queryNewNodes();
    });
  }
}

function readUrl(reply: Uint8Array): string | undefined {
  const { url } = decodeJson(reply) as { readonly url?: unknown };
  return typeof url === "string" ? url : undefined;
}
