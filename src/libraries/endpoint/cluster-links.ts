/** Keeps handlers connected to every node of a cluster, whichever nodes come and go. */

import { backoffMs } from "#async/backoff";
import type { KnownNode } from "#runtime/invoker/index";
import type { LinkOptions } from "./link-options.ts";
import type { LocalHandlers } from "./local-handlers.ts";
import { NodeLink } from "./node-link.ts";
import { type NodeWay, wayAdvertisedAs } from "./node-way.ts";

/**
 * Why there is a link: its address was given, a node has told it, another connection through a load
 * balancer may lead to a node that nothing else does, or all streams of the others are taken.
 */
type Purpose = "given" | "told" | "search" | "room";

interface Held {
  readonly link: NodeLink;
  readonly purpose: Purpose;
  /** The name of the link in messages. */
  label: string;
  /** The address that a node has told. */
  readonly ingress?: string;
  wasConnected: boolean;
  /** When it last had something to do. */
  usedAtMs: number;
}

/** A node that runs. */
interface Member extends KnownNode {
  readonly cluster: string;
}

const LOOK_MS = 1_000;
/** The user is warned of a node that has not been reached by then. */
const PATIENCE_MS = 10_000;
/** The same for a node that is starting, or while the quick searches go on. */
const LONG_PATIENCE_MS = 60_000;
/** Nodes that have just started tell their address soon. */
const SEARCH_AFTER_MS = 2_000;
/**
 * Searches without a delay, for each node of the cluster. A load balancer that chooses at random
 * misses one node that often in less than one case of 3,000.
 */
const QUICK_SEARCHES_PER_NODE = 8;
const SEARCH_BACKOFF = { firstMs: 500, maxMs: 60_000 };
const ROOM_LINKS_MAX = 32;
const ROOM_KEPT_MS = 30_000;

/** Links to the addresses that were given, and to whatever nodes these know of. */
export class ClusterLinks {
  readonly #options: LinkOptions;
  readonly #handlers: LocalHandlers;
  readonly #held = new Map<NodeLink, Held>();
  /** Nodes that nothing leads to, with the address that they tell, since when. */
  readonly #missing = new Map<string, number>();
  readonly #looks: NodeJS.Timeout;
  #quickSearchesLeft = 0;
  #searchRetries = 0;
  #nextSearchAtMs = 0;
  #searchCount = 0;

  constructor(options: LinkOptions, handlers: LocalHandlers) {
    this.#options = options;
    this.#handlers = handlers;
    handlers.onChange(() => {
      for (const link of this.#links()) link.offer(handlers.areThere);
    });
    this.#looks = setInterval(() => this.#look(), LOOK_MS);
  }

  /** True once a node is reached. */
  get isConnected(): boolean {
    return this.#links().some(({ known }) => known !== undefined);
  }

  /** True once it is known of each given address whether it leads to a node. */
  get isSettled(): boolean {
    return this.#of("given").every(({ link }) => link.isSettled);
  }

  /** Sets where to find nodes. What leads nowhere any more is left once it does not answer. */
  setGiven(ways: readonly NodeWay[]): void {
    const labels = new Set(ways.map(({ label }) => label));
    for (const { link, label } of this.#of("given")) {
      if (!labels.delete(label) && link.known === undefined) this.#drop(link);
    }
    for (const way of ways) {
      if (labels.has(way.label)) this.#add(way, { purpose: "given", label: way.label });
    }
  }

  close(): void {
    clearInterval(this.#looks);
    for (const link of this.#links()) link.close();
    this.#held.clear();
  }

  #links(): readonly NodeLink[] {
    return [...this.#held.keys()];
  }

  #of(purpose: Purpose): readonly Held[] {
    return [...this.#held.values()].filter((held) => held.purpose === purpose);
  }

  #add(way: NodeWay, about: Pick<Held, "purpose" | "label" | "ingress">, cluster?: string): void {
    const onChange = (link: NodeLink): void => this.#note(link);
    const keeper = { cluster, onChange };
    const link = new NodeLink(way, this.#handlers, this.#options, keeper);
    this.#held.set(link, { link, ...about, wasConnected: false, usedAtMs: performance.now() });
    if (this.#options.secret !== undefined && way.tlsHost === undefined && !way.isLocal) {
      this.#options.onWarning(
        "The secret is sent without TLS: others on the network can read it, and the calls. Write " +
          "https:// where a proxy with TLS stands before the nodes",
      );
    }
  }

  #drop(link: NodeLink): void {
    this.#held.delete(link);
    link.close();
  }

  #note(link: NodeLink): void {
    const held = this.#held.get(link);
    if (held === undefined) return;
    const { purpose, label, wasConnected } = held;
    const isNews = purpose === "given" || (purpose === "told" && (wasConnected || link.known));
    if (isNews) this.#options.onChange(label, link.problem);
    held.wasConnected ||= link.known !== undefined;
    this.#look();
  }

  // --- who is there, and who leads there ---------------------------------------------------------

  #look(): void {
    if (!this.isConnected || !this.isSettled || !this.#handlers.areThere) return;
    const members = this.#members();
    this.#leave(members);
    const reached = this.#reached();
    const missing = [...members].filter(([key]) => !reached.has(key));
    const missingKeys = missing.map(([key, { ingress }]) => `${key} ${ingress}`);
    this.#noteMissing(missingKeys, members.size);
    for (const [index, [, member]] of missing.entries()) {
      const sinceMs = this.#missing.get(missingKeys[index] ?? "") ?? 0;
      const missingMs = performance.now() - sinceMs;
      this.#reach(member, missingMs > SEARCH_AFTER_MS);
      const mayBeFound = member.ingress === "" || this.#quickSearchesLeft > 0;
      if (missingMs > (mayBeFound ? LONG_PATIENCE_MS : PATIENCE_MS)) this.#warn(member);
    }
    this.#makeRoom();
  }

  /** Each node tells whom it sees: together they know of all. */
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

  /** @param ignored links that do not count, beside those that only make room */
  #reached(isIgnored: (held: Held) => boolean = () => false): ReadonlySet<string> {
    const held = [...this.#held.values()].filter(
      (each) => each.purpose !== "room" && !isIgnored(each),
    );
    return new Set(held.flatMap(({ link }) => keysOf(link)));
  }

  /** Closes links that are unused, lead nowhere, or lead to a node that another link reaches. */
  #leave(members: ReadonlyMap<string, Member>): void {
    const addresses = new Set([...members.values()].map(({ ingress }) => ingress));
    const now = performance.now();
    for (const held of this.#held.values()) {
      const { link, purpose, ingress = "", label, usedAtMs } = held;
      if (link.isBusy) held.usedAtMs = now;
      if (purpose === "given" || !link.isSettled) continue;
      if (purpose === "room") {
        if (now - usedAtMs > ROOM_KEPT_MS || link.known === undefined) this.#drop(link);
        continue;
      }
      const isLost = link.known === undefined && (purpose === "search" || !addresses.has(ingress));
      // Of two that lead to one node, the one that was searched for goes.
      const others = this.#reached(
        (each) => each === held || (purpose === "told" && each.purpose === "search"),
      );
      const isDouble = link.known !== undefined && keysOf(link).every((key) => others.has(key));
      if (purpose === "search" && !isLost && !isDouble) this.#noteFound(held);
      if (!isLost && !isDouble) continue;
      if (isLost && held.wasConnected) this.#options.onLeft(label);
      this.#drop(link);
    }
  }

  /** Connects to the address that a node tells; if that leads nowhere, through the others. */
  #reach({ nodeId, ingress, cluster }: Member, maySearch: boolean): void {
    const told = this.#of("told").find((held) => held.ingress === ingress);
    const way = wayAdvertisedAs(ingress, this.#options.proxies);
    if (told === undefined && way !== undefined && this.#mayFollow(way)) {
      const label = `N${nodeId} at ${way.label}`;
      this.#add(way, { purpose: "told", label, ingress }, cluster);
    } else if (maySearch && (told === undefined || told.link.isSettled)) {
      this.#search(cluster);
    }
  }

  /** What was told must not lead to another machine of the same name, nor out of TLS. */
  #mayFollow({ isLocal, tlsHost }: NodeWay): boolean {
    const given = this.#of("given").map(({ link }) => link.way);
    if (isLocal && !given.some((way) => way.isLocal)) return false;
    return tlsHost !== undefined || given.some((way) => way.tlsHost === undefined);
  }

  /** A load balancer leads each connection to another node, as a rule. */
  #search(cluster: string): void {
    const now = performance.now();
    const isSearching = this.#of("search").some(({ link }) => !link.isSettled);
    if (isSearching || now < this.#nextSearchAtMs) return;
    const ways = this.#links().filter(({ known }) => known?.cluster === cluster);
    const way = ways[this.#searchCount % ways.length]?.way;
    if (way === undefined) return;
    this.#searchCount += 1;
    if (this.#quickSearchesLeft > 0) this.#quickSearchesLeft -= 1;
    else this.#nextSearchAtMs = now + backoffMs(SEARCH_BACKOFF, this.#searchRetries++);
    this.#add(way, { purpose: "search", label: way.label }, cluster);
  }

  #noteFound(held: Held): void {
    const { link } = held;
    // Another node that is missing may soon be behind the same load balancer.
    this.#searchRetries = 0;
    held.label = `N${link.nodeIds.join(", N")} through ${link.way.label}`;
    this.#options.onChange(held.label, undefined);
  }

  /** One more connection for each address whose streams are all taken. */
  #makeRoom(): void {
    const rooms = this.#of("room");
    if (rooms.length >= ROOM_LINKS_MAX || rooms.some(({ link }) => !link.isSettled)) return;
    const byWay = Map.groupBy(this.#links(), ({ way }) => way.target);
    for (const links of byWay.values()) {
      const [first] = links;
      if (first?.known === undefined || !links.every(({ isFull }) => isFull)) continue;
      this.#add(first.way, { purpose: "room", label: first.way.label }, first.known.cluster);
    }
  }

  #noteMissing(keys: readonly string[], nodeCount: number): void {
    for (const key of this.#missing.keys()) if (!keys.includes(key)) this.#missing.delete(key);
    const now = performance.now();
    for (const key of keys) {
      if (this.#missing.has(key)) continue;
      this.#missing.set(key, now);
      this.#quickSearchesLeft = QUICK_SEARCHES_PER_NODE * nodeCount;
      this.#searchRetries = 0;
      this.#nextSearchAtMs = 0;
    }
  }

  #warn({ nodeId, ingress }: Member): void {
    const told = this.#of("told").find((held) => held.ingress === ingress);
    const reason = told?.link.problem ?? "that is of use inside the cluster only";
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

function keysOf({ known, nodeIds }: NodeLink): readonly string[] {
  return known === undefined ? [] : nodeIds.map((nodeId) => `${known.cluster} ${nodeId}`);
}
