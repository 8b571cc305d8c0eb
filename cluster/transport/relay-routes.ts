import type { ScheduledCall, Scheduler } from "#base/clock";
import type { NodePeers, PeerChange } from "./node-peers.ts";

/** The route to a node through a relay node. */
export interface RelayRoute {
  readonly relayNode: number;
  /** The generation of the target node. */
  readonly generation: number;
}

export interface RelayRoutesOptions {
  readonly peers: Pick<NodePeers, "isAlive" | "peers">;
  readonly scheduler: Scheduler;
  /**
   * Pings a node through a relay, and resolves with its generation. Rejects if that route does not
   * work.
   */
  ping(relayNode: number, targetNode: number): Promise<number>;
  /** Called when a node becomes reachable through a relay, or stops being reachable. */
  onChange(change: PeerChange): void;
}

/**
 * The delay before the first search for a relay. A broken connection is usually restored sooner.
 */
const FIRST_SEARCH_MS = 250;
const SEARCH_MS_MAX = 2_000;
/** Routes that are in use are pinged at this interval. */
const PING_MS = 500;
/** The maximum number of candidate relays that are tried concurrently for one node. */
const RELAY_CANDIDATES_MAX = 3;

/** Finds and monitors a relay route for each node that has no direct connection. */
export class RelayRoutes {
  readonly #options: RelayRoutesOptions;
  readonly #nodes = new Set<number>();
  readonly #routes = new Map<number, RelayRoute>();
  #timer: ScheduledCall | undefined;
  #delayMs = FIRST_SEARCH_MS;
  #searchCount = 0;
  #isSearching = false;
  #isClosed = false;

  constructor(options: RelayRoutesOptions) {
    this.#options = options;
  }

  /** The current routes, by target node. */
  get all(): ReadonlyMap<number, RelayRoute> {
    return this.#routes;
  }

  /** Adds a node of the cluster. */
  add(nodeId: number): void {
    if (this.#nodes.has(nodeId)) return;
    this.#nodes.add(nodeId);
    this.#searchSoon();
  }

  /** Removes a node that has left the cluster, and drops its route. */
  remove(nodeId: number): void {
    this.#nodes.delete(nodeId);
    this.#drop(nodeId, "removed");
  }

  /** Updates the routes after a direct connection has gone up or down. */
  note({ nodeId, isAlive }: PeerChange): void {
    this.#nodes.add(nodeId);
    // A direct connection replaces the relay route. Do not call `onChange`, because listeners are
    // notified of the direct connection anyway.
    if (isAlive) this.#routes.delete(nodeId);
    for (const [target, { relayNode }] of this.#routes) {
      if (relayNode === nodeId && !isAlive) this.#drop(target, "silent");
    }
    this.#searchSoon();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #searchSoon(): void {
    this.#delayMs = FIRST_SEARCH_MS;
    if (!this.#isSearching) this.#schedule();
  }

  #schedule(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#isClosed || this.#missing().length === 0) return;
    const delayMs = this.#routes.size > 0 ? Math.min(this.#delayMs, PING_MS) : this.#delayMs;
    this.#timer = this.#options.scheduler.after(delayMs, () => {
      this.#isSearching = true;
      this.#delayMs = Math.min(2 * this.#delayMs, SEARCH_MS_MAX);
      this.#searchCount++;
      void Promise.all(this.#missing().map((nodeId) => this.#search(nodeId))).finally(() => {
        this.#isSearching = false;
        this.#schedule();
      });
    });
  }

  /** Nodes without a direct connection. */
  #missing(): number[] {
    return [...this.#nodes].filter((nodeId) => !this.#options.peers.isAlive(nodeId));
  }

  /**
   * Verifies a node's current route, or tries several relays concurrently if it has none. Reports
   * any change through `onChange`.
   */
  async #search(nodeId: number): Promise<void> {
    const route = this.#routes.get(nodeId);
    const relays = route === undefined ? this.#relays() : [route.relayNode];
    const found = await Promise.any(relays.map((relay) => this.#try(relay, nodeId))).catch(
      () => undefined,
    );
    const isStillMissing = this.#nodes.has(nodeId) && !this.#options.peers.isAlive(nodeId);
    if (this.#isClosed || !isStillMissing || this.#routes.get(nodeId) !== route) return;
    if (found !== undefined && found.generation === route?.generation) return;
    if (route !== undefined) this.#drop(nodeId, found === undefined ? "silent" : "restarted");
    if (found === undefined || !this.#options.peers.isAlive(found.relayNode)) return;
    this.#routes.set(nodeId, found);
    const { generation } = found;
    this.#options.onChange({ nodeId, isAlive: true, cause: "connected", generation });
  }

  async #try(relayNode: number, nodeId: number): Promise<RelayRoute> {
    return { relayNode, generation: await this.#options.ping(relayNode, nodeId) };
  }

  /**
   * Picks up to `RELAY_CANDIDATES_MAX` connected nodes as candidate relays, rotating with each
   * search.
   */
  #relays(): number[] {
    const { peers } = this.#options;
    const isUntried = new Set(
      peers.peers().flatMap(({ nodeId, state }) => (state === "up" ? [] : [nodeId])),
    );
    const alive = [...this.#nodes].filter((id) => peers.isAlive(id) && !isUntried.has(id));
    const start =
      alive.length > RELAY_CANDIDATES_MAX
        ? (this.#searchCount * RELAY_CANDIDATES_MAX) % alive.length
        : 0;
    return [...alive.slice(start), ...alive.slice(0, start)].slice(0, RELAY_CANDIDATES_MAX);
  }

  #drop(nodeId: number, cause: PeerChange["cause"]): void {
    const route = this.#routes.get(nodeId);
    if (route === undefined) return;
    this.#routes.delete(nodeId);
    const { generation } = route;
    this.#options.onChange({ nodeId, isAlive: false, cause, generation });
  }
}
