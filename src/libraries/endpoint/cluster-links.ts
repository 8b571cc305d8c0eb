/** Keeps handlers connected to every node of a cluster, as nodes join and leave. */

import type { KnownNode } from "#runtime/invoker/index";
import type { LinkOptions } from "./link-options.ts";
import type { LocalHandlerMonitor } from "./local-handlers.ts";
import { NodeLink } from "./node-link.ts";
import { type NodeRoute, routeToAdvertised } from "./node-route.ts";
import type { DialInRequestConsumer } from "./offered-streams.ts";

/**
 * The reason why this process has a link (a connection to a node):
 * - `given`: the user configured its address.
 * - `advertised`: a node advertised its address.
 * - `search`: it is another connection through a load balancer, which may reach a missing node.
 * - `overflow`: it adds capacity, since all streams of the other links are busy.
 */
type Purpose = "given" | "advertised" | "search" | "overflow";

interface Held {
  readonly link: NodeLink;
  readonly purpose: Purpose;
  /** The name of the link in messages. */
  label: string;
  /** The ingress address that the node advertises. */
  readonly ingress?: string;
  wasConnected: boolean;
  /** The last time that the link was busy. */
  usedAtMs: number;
  /** The further connections to its address since a node last went missing. */
  searches: number;
}

/** A running node of a cluster. */
interface Member extends KnownNode {
  readonly cluster: string;
}

const RECONCILE_MS = 1_000;
/** The user is warned about a node that has not been reached for this long. */
const WARN_AFTER_MS = 10_000;
/**
 * A longer delay before warning about an unreached node, used while the node may still be found: it
 * has not advertised an address yet, or the quick retries through a load balancer still run.
 */
const WARN_AFTER_MS_LONG = 60_000;
/**
 * The delay before this process tries to reach a missing node through a load balancer, since a
 * newly started node soon advertises its address.
 */
const SEARCH_AFTER_MS = 2_000;
/**
 * The number of connections, per node of the cluster, that are tried without a pause to reach a
 * missing node through a load balancer. The chance that a random balancer misses the node every
 * time is about 1 in 3,000 at most.
 */
const QUICK_SEARCHES_PER_NODE = 8;
/**
 * The connections that are opened at once to an address that nodes share. A busy node can take
 * seconds to answer one, and calls at the missing node wait meanwhile.
 */
const SHARED_SEARCHES_AT_ONCE = 4;
/**
 * The pause between later tries. It does not grow, since a load balancer may take a node in at any
 * time, and then leads only some connections to it.
 */
const SEARCH_PAUSE_MS = 1_000;
const OVERFLOW_LINKS_MAX = 32;
/** The pause after an overflow link has failed, as at a proxy that takes no more connections. */
const OVERFLOW_PAUSE_MS = 1_000;
const OVERFLOW_IDLE_MS = 30_000;

/**
 * Maintains links to the configured addresses, and to all nodes that those nodes report.
 *
 * A node can pass requests only to handlers that have dialled in to it, so every node needs a link.
 * Each second, this class compares the reported nodes with the reached ones. It connects to a
 * missing node's advertised address. If that fails, it opens further connections to the working
 * addresses, since a load balancer may route one to the missing node. It closes redundant links.
 */
export class ClusterLinks {
  readonly #options: LinkOptions;
  readonly #handlers: LocalHandlerMonitor;
  readonly #held = new Map<NodeLink, Held>();
  /** The dropped links that still have streams, each with the promise of its end. */
  readonly #closing = new Map<NodeLink, Promise<unknown>>();
  /**
   * The time since which each node has been unreached, keyed by the node and its advertised
   * address.
   */
  readonly #missing = new Map<string, number>();
  readonly #reconcileTimer: NodeJS.Timeout;
  #quickSearchesLeft = 0;
  #quickSearchesMax = 0;
  #nextSearchAtMs = 0;
  #searchCount = 0;
  #nextOverflowAtMs = 0;

  constructor(options: LinkOptions, handlers: LocalHandlerMonitor) {
    this.#options = options;
    this.#handlers = handlers;
    handlers.onChange(() => {
      for (const link of this.#links()) link.offer(handlers.areAvailable);
    });
    this.#reconcileTimer = setInterval(() => this.#reconcile(), RECONCILE_MS);
  }

  /** True while at least one node is reached. */
  get isConnected(): boolean {
    return this.#links().some(({ known }) => known !== undefined);
  }

  /** True once every configured address has either reached a node or failed. */
  get isSettled(): boolean {
    return this.#of("given").every(({ link }) => link.isSettled);
  }

  /**
   * Sets the configured addresses. A link to a removed address is dropped once it has no
   * connection.
   */
  setGiven(routes: readonly NodeRoute[]): void {
    const labels = new Set(routes.map(({ label }) => label));
    for (const { link, label } of this.#of("given")) {
      if (!labels.delete(label) && link.known === undefined) this.#drop(link);
    }
    for (const route of routes) {
      if (labels.has(route.label)) this.#add(route, { purpose: "given", label: route.label });
    }
  }

  /** The requests in flight. */
  get calls(): readonly DialInRequestConsumer[] {
    return [...this.#links(), ...this.#closing.keys()].flatMap(({ calls }) => calls);
  }

  /** Takes no more requests, lets the running handlers suspend, and resolves when all have. */
  async close(): Promise<void> {
    clearInterval(this.#reconcileTimer);
    for (const link of this.#links()) this.#drop(link);
    for (const call of this.calls) call.leave();
    await Promise.all(this.#closing.values());
  }

  #links(): readonly NodeLink[] {
    return [...this.#held.keys()];
  }

  #of(purpose: Purpose): readonly Held[] {
    return [...this.#held.values()].filter((held) => held.purpose === purpose);
  }

  #add(
    route: NodeRoute,
    about: Pick<Held, "purpose" | "label" | "ingress">,
    cluster?: string,
  ): void {
    const onChange = (link: NodeLink): void => this.#note(link);
    const owner = { cluster, onChange };
    const link = new NodeLink(route, this.#handlers, this.#options, owner);
    const usedAtMs = performance.now();
    this.#held.set(link, { link, ...about, wasConnected: false, usedAtMs, searches: 0 });
    if (this.#options.secret !== undefined && route.tlsHost === undefined && !route.isLocal) {
      this.#options.onWarning(
        "The secret is sent without TLS: others on the network can read it, and the calls. Write " +
          "https:// where a proxy with TLS stands before the nodes",
      );
    }
  }

  #drop(link: NodeLink): void {
    this.#held.delete(link);
    const closed = link.close().then(() => this.#closing.delete(link));
    this.#closing.set(link, closed);
  }

  #note(link: NodeLink): void {
    const held = this.#held.get(link);
    if (held === undefined) return;
    const { purpose, label, wasConnected } = held;
    const shouldReport =
      purpose === "given" || (purpose === "advertised" && (wasConnected || link.known));
    if (shouldReport) this.#options.onChange(label, link.problem);
    held.wasConnected ||= link.known !== undefined;
    this.#reconcile();
  }

  // --- reconciling links with the cluster's members ----------------------------------------------

  #reconcile(): void {
    if (!this.isConnected || !this.isSettled || !this.#handlers.areAvailable) return;
    const members = this.#members();
    this.#dropRedundant(members);
    const missing = this.#unreached(members);
    const missingKeys = missing.map(([key, { ingress }]) => `${key} ${ingress}`);
    this.#noteMissing(missingKeys, members.size);
    for (const [index, [, member]] of missing.entries()) {
      const sinceMs = this.#missing.get(missingKeys[index] ?? "") ?? 0;
      const missingMs = performance.now() - sinceMs;
      this.#reach(member, missingMs > SEARCH_AFTER_MS);
      const mayBeFound = member.ingress === "" || this.#quickSearchesLeft > 0;
      if (missingMs > (mayBeFound ? WARN_AFTER_MS_LONG : WARN_AFTER_MS)) this.#warn(member);
    }
    this.#addOverflowLinks();
  }

  /** Returns the union of the nodes that the reached nodes report. */
  #members(): ReadonlyMap<string, Member> {
    const members = new Map<string, Member>();
    for (const { known } of this.#links()) {
      for (const node of known?.nodes ?? []) {
        const { cluster = "" } = known ?? {};
        const key = `${cluster} ${node.nodeId}`;
        const isBetter = node.ingress !== "" || !members.has(key);
        if (isBetter) members.set(key, { ...node, cluster });
      }
    }
    return members;
  }

  /**
   * Returns the keys of the nodes to which this process has a working link. Overflow links, which
   * only add capacity, do not count, nor do links that have no streams yet.
   *
   * @param isIgnored selects further links that do not count
   */
  #reached(isIgnored: (held: Held) => boolean = () => false): ReadonlySet<string> {
    const held = [...this.#held.values()].filter(
      (each) => each.purpose !== "overflow" && each.link.isSettled && !isIgnored(each),
    );
    return new Set(held.flatMap(({ link }) => keysOf(link)));
  }

  #unreached(members: ReadonlyMap<string, Member>): readonly (readonly [string, Member])[] {
    const reached = this.#reached();
    return [...members].filter(([key]) => !reached.has(key));
  }

  /** Closes links that are unused, that reach no node, or whose node another link reaches. */
  #dropRedundant(members: ReadonlyMap<string, Member>): void {
    const addresses = new Set([...members.values()].map(({ ingress }) => ingress));
    // A link to the address of a missing node stays, or it would be opened again without a pause.
    const wanted = new Set(this.#unreached(members).map(([, { ingress }]) => ingress));
    const now = performance.now();
    // The newest links come first, so that the older of two equal links stays.
    for (const held of [...this.#held.values()].reverse()) {
      const { link, purpose, ingress = "", label, usedAtMs } = held;
      if (link.isBusy) held.usedAtMs = now;
      if (purpose === "given" || !link.isSettled) continue;
      if (purpose === "overflow") {
        if (link.known === undefined) this.#nextOverflowAtMs = now + OVERFLOW_PAUSE_MS;
        if (now - usedAtMs > OVERFLOW_IDLE_MS || link.known === undefined) this.#drop(link);
        continue;
      }
      if (purpose === "advertised" && wanted.has(ingress)) continue;
      const isLost = link.known === undefined && (purpose === "search" || !addresses.has(ingress));
      // If two links reach the same node, prefer to close the link that was opened through a load
      // balancer in search of a node.
      const others = this.#reached(
        (each) => each === held || (purpose === "advertised" && each.purpose === "search"),
      );
      const isDouble = link.known !== undefined && keysOf(link).every((key) => others.has(key));
      if (purpose === "search" && !isLost && !isDouble) this.#noteFound(held);
      if (!isLost && !isDouble) continue;
      if (isLost && held.wasConnected) this.#options.onLeft(label);
      this.#drop(link);
    }
  }

  /**
   * Connects to a node's advertised address, and again if another node answers there. If that
   * fails, opens another connection to an address that works, in case a load balancer there routes
   * it to the node.
   */
  #reach({ nodeId, ingress, cluster }: Member, maySearch: boolean): void {
    const advertised = this.#of("advertised").find((held) => held.ingress === ingress);
    const route = routeToAdvertised(ingress, this.#options.proxies);
    if (advertised === undefined && route !== undefined && this.#mayFollow(route)) {
      const label = `N${nodeId} at ${route.label}`;
      this.#add(route, { purpose: "advertised", label, ingress }, cluster);
      return;
    }
    if (advertised?.link.isSettled === false) return;
    if (advertised?.link.known !== undefined && advertised.searches < this.#quickSearchesMax) {
      this.#searchShared(advertised, cluster);
    } else if (maySearch) {
      this.#search(cluster);
    }
  }

  /**
   * Returns whether an advertised address is safe to use. It may be a loopback address, or lack
   * TLS, only if a configured address does too.
   */
  #mayFollow({ isLocal, tlsHost }: NodeRoute): boolean {
    const given = this.#of("given").map(({ link }) => link.route);
    if (isLocal && !given.some((route) => route.isLocal)) return false;
    return tlsHost !== undefined || given.some((route) => route.tlsHost === undefined);
  }

  /**
   * Opens further connections to an address at which several nodes answer, such as those of one
   * machine with `worker.threads`.
   */
  #searchShared(advertised: Held, cluster: string): void {
    const { route } = advertised.link;
    const open = this.#of("search").filter(({ link }) => link.route === route && !link.isSettled);
    const left = this.#quickSearchesMax - advertised.searches;
    const count = Math.min(SHARED_SEARCHES_AT_ONCE - open.length, left);
    for (let index = 0; index < count; index++) {
      advertised.searches += 1;
      this.#add(route, { purpose: "search", label: route.label }, cluster);
    }
  }

  /**
   * Opens another connection to a working address. A load balancer usually routes it to another
   * node.
   */
  #search(cluster: string): void {
    const now = performance.now();
    const isSearching = this.#of("search").some(({ link }) => !link.isSettled);
    if (isSearching || now < this.#nextSearchAtMs) return;
    const routes = this.#links().filter(({ known }) => known?.cluster === cluster);
    const route = routes[this.#searchCount % routes.length]?.route;
    if (route === undefined) return;
    this.#searchCount += 1;
    if (this.#quickSearchesLeft > 0) this.#quickSearchesLeft -= 1;
    else this.#nextSearchAtMs = now + SEARCH_PAUSE_MS;
    this.#add(route, { purpose: "search", label: route.label }, cluster);
  }

  #noteFound(held: Held): void {
    const { link } = held;
    held.label = `N${link.nodeIds.join(", N")} through ${link.route.label}`;
    this.#options.onChange(held.label, undefined);
  }

  /** Opens one more connection to each address that is short of idle streams. */
  #addOverflowLinks(): void {
    const overflowLinks = this.#of("overflow");
    if (
      overflowLinks.length >= OVERFLOW_LINKS_MAX ||
      performance.now() < this.#nextOverflowAtMs ||
      overflowLinks.some(({ link }) => !link.isSettled)
    )
      return;
    const byRoute = Map.groupBy(this.#links(), ({ route }) => route.target);
    for (const links of byRoute.values()) {
      const [first] = links;
      // A load balancer may never lead to a starved node, so those get only half of the links.
      const isShort =
        links.every(({ isFull }) => isFull) ||
        (overflowLinks.length < OVERFLOW_LINKS_MAX / 2 && hasStarvedNode(links));
      if (first?.known === undefined || !isShort) continue;
      this.#add(
        first.route,
        { purpose: "overflow", label: first.route.label },
        first.known.cluster,
      );
    }
  }

  #noteMissing(keys: readonly string[], nodeCount: number): void {
    for (const key of this.#missing.keys()) if (!keys.includes(key)) this.#missing.delete(key);
    const now = performance.now();
    for (const key of keys) {
      if (this.#missing.has(key)) continue;
      this.#missing.set(key, now);
      this.#quickSearchesMax = QUICK_SEARCHES_PER_NODE * nodeCount;
      this.#quickSearchesLeft = this.#quickSearchesMax;
      for (const held of this.#held.values()) held.searches = 0;
      this.#nextSearchAtMs = 0;
    }
  }

  #warn({ nodeId, ingress }: Member): void {
    const advertised = this.#of("advertised").find((held) => held.ingress === ingress);
    const reason =
      advertised === undefined
        ? "that is of use inside the cluster only"
        : (advertised.link.problem ?? "other nodes answer there");
    const why =
      ingress === ""
        ? "it does not tell where its ingress is"
        : `it advertises ${ingress}: ${reason}`;
    this.#options.onWarning(
      `N${nodeId} cannot be reached from here, so that its calls wait: ${why}. ` +
        "Add its ingress to --to, or set ingress.advertised-address there",
    );
  }
}

/** Returns whether the links to an address reach a node at which none can open an idle stream. */
function hasStarvedNode(links: readonly NodeLink[]): boolean {
  const starved = links.flatMap(({ starvedNodeIds }) => starvedNodeIds);
  return starved.some((nodeId) => !links.some((link) => link.hasIdleStreamAt(nodeId)));
}

function keysOf({ known, nodeIds }: NodeLink): readonly string[] {
  return known === undefined ? [] : nodeIds.map((nodeId) => `${known.cluster} ${nodeId}`);
}
