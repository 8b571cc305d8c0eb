/**
 * Decides how many HTTP/2 connections a deployment gets, to which addresses, and for how long. Both
 * HTTP/2 clients use it.
 *
 * A balancer of connections hides its workers, so only more connections reach more of them, and
 * only new connections reach a new one. No call depends on these: they open in the background, and
 * an old connection takes calls until its replacement is ready.
 */

import { randomInt } from "node:crypto";
import { backgroundScheduler } from "#async/timers";
import type { ScheduledCall } from "#base/clock";
import { WORKER_HEADER } from "#core/service-protocol/index";
import type { DeploymentTarget } from "../deployment-target.ts";
import type { WitnessRoutes } from "../ping-deadline.ts";
import { namesHypercorn } from "../request-limit.ts";
import type { ResponseHeaders, TransportError, WorkerStatus } from "../transport.ts";
import type { TransportOptions } from "../transport-options.ts";
import { expiryOf } from "./connection-age.ts";
import { HostAddresses } from "./host-addresses.ts";
import { chooseWorker, Worker } from "./worker.ts";
import { WorkerTable } from "./worker-table.ts";

/** With this many connections for each worker, a balancer that picks at random is fair enough. */
const CONNECTIONS_PER_WORKER = 8;
/** While all connections lead to sick workers, one more is added, up to this many times. */
const SICK_CONNECTIONS_MAX = 8;
/** After a failed connection, none is added for this long, and then one at a time. */
const FAILURE_PAUSE_MS = 1_000;
/** Behind a balancer, waiting calls outlast this many failed connections within this time. */
const REFUSALS_MAX = 8;
const REFUSALS_MS_MAX = 2_000;
/** While this many connections open, a burst of calls waits for them, for a bounded time. */
const BURST_CONNECTIONS_MIN = 4;
const BURST_WAIT_MS = 1_000;
/** Once half of them are open, the others get only this long, since their worker may be stuck. */
const STRAGGLER_WAIT_MS = 100;
/** A pool looks for old idle connections once in their age, but at most this often. */
const SHRINK_INTERVAL_MS_MIN = 500;
/**
 * Plain Hypercorn closes a connection after 5 s without calls. It sends no GOAWAY, so a request on
 * its way would fail. The library's `serve`, which gives a name, keeps its connections.
 */
const HYPERCORN_IDLE_MS_MAX = 3_000;

/** The state of one connection, as far as it matters for the choice of a worker. */
export class Link {
  state: "connecting" | "ready" | "retired" | "leaving" = "connecting";
  /** The address that the connection prefers while it opens, and afterwards the one it has. */
  address: string | undefined;
  expiresAtMs = Number.POSITIVE_INFINITY;
  isUsed = false;
  /** While this is set, the connection gets a call only if no other can. */
  isAskingName = false;
  /** Set if the connection could not be opened, or has lost calls. */
  failure: string | undefined;
  /** The name in the latest response. */
  name: string | undefined;
  /** The worker that gets the next call. A connection has none before it is ready. */
  worker!: Worker;
  /** Lets the open streams finish, and then closes the connection. */
  readonly retire: () => void;

  constructor(retire: () => void) {
    this.retire = retire;
  }

  /** Notes that the connection takes no more calls, for a reason of this side. */
  noteRetired(): void {
    if (this.state === "ready") this.state = "retired";
  }

  /** Counts a call as open, and returns the worker that has to count its end. */
  begin(): Worker {
    this.isUsed = true;
    this.worker.begin();
    return this.worker;
  }
}

/**
 * Returns the least used connection of the best worker. Several processes may give the same name,
 * so all connections of a worker get calls.
 */
export function chooseConnection<T extends { readonly link: Link; readonly streamsActive: number }>(
  connections: readonly T[],
  nowMs: number,
): T | undefined {
  const links = connections.map(({ link }) => link);
  const known = links.filter(({ isAskingName }) => !isAskingName);
  const worker = chooseWorker(known.length > 0 ? known : links, nowMs)?.worker;
  return connections
    .filter(({ link }) => link.worker === worker)
    .sort((left, right) => left.streamsActive - right.streamsActive)[0];
}

export class ConnectionSpread {
  readonly routes: WitnessRoutes;
  readonly #options: TransportOptions;
  readonly #addresses: HostAddresses;
  readonly #links = new Set<Link>();
  readonly #table = new WorkerTable(() =>
    [...this.#links]
      .filter(({ state }) => state !== "connecting")
      .map(({ worker, state }) => ({ worker, isLeaving: state === "leaving" })),
  );
  /** The time of the latest failure to connect, until a connection succeeds. */
  #failedAtMs: number | undefined;
  #isPlainHypercorn = false;
  /** True once two workers with names have been connected at the same time. */
  #isFleet = false;
  /** The connections that have failed since the last one was ready. */
  #refusals: { count: number; readonly sinceMs: number } | undefined;
  #burstEndMs = 0;
  #tendedAtMs = 0;
  #shrinkTimer: ScheduledCall | undefined;

  constructor(target: DeploymentTarget, options: TransportOptions) {
    this.#options = options;
    this.#addresses = new HostAddresses(target, options);
    const proxy = options.proxies.proxyFor(target);
    this.routes = { addresses: this.#listUsable, proxied: proxy && { target, proxy } };
  }

  get connectionsMax(): number {
    return Math.min(this.#options.spreadConnectionsMax, this.#options.connectionsMax);
  }

  /** Adds a connection that is about to open, and returns the `lookup` option for its socket. */
  add(link: Link) {
    this.#links.add(link);
    return this.#addresses.lookupOption((usable) => {
      link.address = this.#leastConnected(usable);
      return link.address;
    });
  }

  onReady(link: Link, remoteAddress: string | undefined): void {
    const nowMs = performance.now();
    const address = this.#addresses.noteConnected(remoteAddress);
    if (link.address !== undefined && link.address !== address) this.#noteDown(link, nowMs);
    const name = this.#addresses.print(address);
    const readyCount = this.#count("ready");
    if (readyCount >= this.#count("connecting"))
      this.#burstEndMs = Math.min(this.#burstEndMs, nowMs + STRAGGLER_WAIT_MS);
    if (readyCount === 0 || nowMs - (this.#failedAtMs ?? 0) >= FAILURE_PAUSE_MS)
      this.#failedAtMs = undefined;
    link.address = address;
    link.worker = new Worker(this.#table.named(name, name, nowMs).counts, nowMs);
    this.#table.forgetDown(() => this.#addresses.printExpected());
    link.state = "ready";
    this.#refusals = undefined;
    link.expiresAtMs = expiryOf(this.#options, nowMs);
    this.#shrinkLater();
  }

  /** Takes the head of a response, and returns the worker that has sent it. */
  identify(link: Link, headers: ResponseHeaders): Worker {
    const name = headers.get(WORKER_HEADER);
    this.#isPlainHypercorn = name === undefined && namesHypercorn(headers.get("server"));
    if (name !== undefined && name !== link.name) {
      link.name = name;
      link.worker = this.#table.named(name, link.worker.counts.address, performance.now());
      this.#isFleet ||= countNamed([...this.#links]) > 1;
    }
    return link.worker;
  }

  /**
   * Returns true if the waiting calls get another connection, although the last one has failed. A
   * balancer goes on picking a stopped worker for a moment, while others would take the calls.
   */
  takeAnotherTry({ code }: TransportError): boolean {
    if (!this.#isFleet || code !== "CONNECT_FAILED") return false;
    const nowMs = performance.now();
    this.#refusals ??= { count: 0, sinceMs: nowMs };
    this.#refusals.count += 1;
    return this.#refusals.count <= REFUSALS_MAX && nowMs - this.#refusals.sinceMs < REFUSALS_MS_MAX;
  }

  onClosed(link: Link): void {
    const { failure } = link;
    const nowMs = performance.now();
    this.#links.delete(link);
    if (this.#links.size === 0) {
      this.#shrinkTimer?.cancel();
      this.#shrinkTimer = undefined;
    }
    if (!link.isUsed && link.state !== "retired") this.#failedAtMs = nowMs;
    if (link.state === "connecting") {
      this.#noteDown(link, nowMs, failure);
      return;
    }
    const mayBeThere = link.state === "retired" && !this.#addresses.isGone(link.address);
    const absence = failure !== undefined ? "lost" : mayBeThere ? undefined : "left";
    this.#table.noteAbsence(link.worker, absence, nowMs);
  }

  /**
   * Retires the connections that are too old or about to be closed, or whose address is gone.
   * @param calls the calls that are open, or wait for a connection
   * @returns the number of connections to add
   */
  tend(calls: number, nowMs: number): number {
    this.#tendedAtMs = nowMs;
    this.#addresses.refresh(nowMs);
    const links = [...this.#links];
    for (const link of links)
      if (link.state === "ready" && this.#isEnding(link, nowMs)) link.retire();
    const ready = links.filter(({ state }) => state === "ready");
    // The pool opens the first connection itself, and reports its failure.
    if (ready.length === 0) return 0;
    const connecting = links.filter(({ state }) => state === "connecting");
    const wanted = this.#wanted(calls, ready, nowMs);
    // Long calls keep retired connections open. Past a bound, connections live longer instead.
    const mayRetire = links.length - ready.length < this.#options.connectionsMax;
    const expired = mayRetire ? ready.filter(({ expiresAtMs }) => expiresAtMs <= nowMs) : [];
    const fresh = [...ready.filter((link) => !expired.includes(link)), ...connecting];
    for (const link of expired.slice(0, Math.max(0, ready.length - wanted))) link.retire();
    const reached = new Set(fresh.map(({ address }) => address));
    const unreached = this.#addresses.usable(nowMs).filter((each) => !reached.has(each));
    const room = 2 * this.connectionsMax - fresh.length;
    const mayExplore = connecting.length === 0 && ready.every(({ isUsed }) => isUsed);
    const forAddresses = mayExplore ? Math.min(unreached.length, room, 1) : 0;
    const missing = Math.max(wanted - fresh.length, forAddresses, 0);
    if (this.#failedAtMs !== undefined) {
      const mayTry = nowMs - this.#failedAtMs >= FAILURE_PAUSE_MS && connecting.length === 0;
      return mayTry ? Math.min(missing, 1) : 0;
    }
    const isGrowing = ready.length < wanted && missing > 0;
    if (isGrowing) this.#burstEndMs = nowMs + BURST_WAIT_MS;
    return missing;
  }

  /**
   * Returns the time for which a call should wait instead of starting on a connection, since that
   * has its share of a burst, and others are opening.
   */
  burstWaitMs(link: Link, calls: number, nowMs: number): number {
    if (nowMs >= this.#burstEndMs) return 0;
    const connecting = this.#count("connecting");
    const hasShare = link.worker.openCalls >= calls / (this.#count("ready") + connecting);
    return hasShare && connecting >= BURST_CONNECTIONS_MIN ? this.#burstEndMs - nowMs : 0;
  }

  /** Returns the number of workers that names or addresses prove to exist. */
  knownWorkers(nowMs: number): number {
    return Math.max(countNamed([...this.#links]), this.#addresses.usable(nowMs).length);
  }

  /** Keeps retries away from the address of a connection that has missed a ping. */
  leave({ address }: Link): void {
    if (address !== undefined) this.#addresses.noteDown(address, performance.now());
    for (const link of this.#links)
      if (link.state === "ready" && link.address === address) link.retire();
  }

  /** Returns the usable addresses. A later call also has the workers that were added since. */
  readonly #listUsable = (): readonly string[] => {
    this.#addresses.refresh(performance.now());
    return this.#addresses.usable(performance.now());
  };

  /** True if a worker with a name has failed lately. Any new connection may lead to it. */
  hasFailingName(): boolean {
    return this.#table.hasFailingName(performance.now());
  }

  workers(): WorkerStatus[] {
    return this.#table.list(performance.now());
  }

  #isEnding({ address, worker }: Link, nowMs: number): boolean {
    const isIdle = worker.openCalls === 0 && nowMs - worker.idleSinceMs >= HYPERCORN_IDLE_MS_MAX;
    return (this.#isPlainHypercorn && isIdle) || this.#addresses.isGone(address);
  }

  /** Without calls, nothing runs `tend`, so a timer closes all idle connections but one. */
  #shrinkLater(): void {
    const ageMs = this.#options.connectionAgeMsMax;
    if (ageMs === 0 || this.#count("ready") <= 1) return;
    this.#shrinkTimer ??= backgroundScheduler.after(Math.max(ageMs, SHRINK_INTERVAL_MS_MIN), () => {
      this.#shrinkTimer = undefined;
      const isQuiet = performance.now() - this.#tendedAtMs >= ageMs;
      const ready = isQuiet ? [...this.#links].filter(({ state }) => state === "ready") : [];
      for (const link of ready.slice(0, -1)) if (link.worker.openCalls === 0) link.retire();
      this.#shrinkLater();
    });
  }

  #count(state: Link["state"]): number {
    let count = 0;
    for (const link of this.#links) if (link.state === state) count += 1;
    return count;
  }

  #wanted(calls: number, ready: readonly Link[], nowMs: number): number {
    const forNames = (countNamed(ready) || Number.POSITIVE_INFINITY) * CONNECTIONS_PER_WORKER;
    const sick = ready.filter(({ worker }) => worker.isSick).length;
    // Each concurrent call could keep another worker busy. Connections that only look for workers
    // are added as calls use them, and not beside a sick worker, where each could cost a failure.
    const forCalls = sick > 0 ? 0 : Math.min((calls - 1) * CONNECTIONS_PER_WORKER, forNames);
    const sought = Math.max(forCalls, this.#addresses.usable(nowMs).length);
    const explored = Math.min(sought, ready.filter(({ isUsed }) => isUsed).length + 1);
    const beyondSick = Math.min(sick, SICK_CONNECTIONS_MAX) + 1;
    const count = Math.max(Math.min(calls, forNames), explored, beyondSick);
    return Math.min(count, this.connectionsMax);
  }

  #leastConnected(addresses: readonly string[]): string | undefined {
    const nowMs = performance.now();
    const counts = new Map(addresses.map((address) => [address, 0]));
    for (const { address, state, expiresAtMs } of this.#links) {
      const count = address === undefined ? undefined : counts.get(address);
      const stays = (state === "connecting" || state === "ready") && nowMs < expiresAtMs;
      if (count !== undefined && stays) counts.set(address as string, count + 1);
    }
    // With more addresses than connections, chance gives each its turn.
    const least = Math.min(...counts.values());
    const equal = addresses.filter((address) => counts.get(address) === least);
    return equal[randomInt(equal.length || 1)];
  }

  #noteDown({ address }: Link, nowMs: number, failure = "The address took no connection"): void {
    if (address !== undefined) this.#addresses.noteDown(address, nowMs);
    this.#table.noteDown(this.#addresses.print(address), failure, nowMs);
  }
}

function countNamed(links: readonly Link[]): number {
  const named = links.filter(({ name, state }) => name !== undefined && state === "ready");
  return new Set(named.map(({ worker }) => worker)).size;
}
