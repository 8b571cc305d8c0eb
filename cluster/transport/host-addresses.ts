import type { LookupAddress } from "node:dns";
import { isIP } from "node:net";
import { withTimeout } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";

/** Resolves a host name to at least one address, or rejects. */
export type HostLookup = (host: string) => Promise<readonly LookupAddress[]>;

/** A dial waits this long for a look-up before it uses the last good addresses. */
const FRESH_WAIT_MS = 100;
/** Beyond this many names, the one that was resolved longest ago is forgotten. */
const NAMES_MAX = 1_024;
/** A sighting counts for this long, which outlasts two caches of 30 s in a row. */
const SIGHTING_MS = 90_000;
/** A greeting is a header, so it carries only this many sightings. */
const SHARED_MAX = 8;
const NONE: readonly LookupAddress[] = [];

/** The IP address from which a node that advertises this host name has connected. */
export interface HostSighting {
  readonly host: string;
  readonly address: string;
}

interface StoredSighting extends HostSighting {
  readonly atMs: number;
  /** False if a peer has reported it. */
  readonly isOwn: boolean;
}

/**
 * Resolves the host names of nodes, and remembers the last good answer for each, so that nodes
 * reconnect while the name server is slow or away. A late answer serves the next dial. An outdated
 * address does no harm, since the handshake shows which node answers.
 *
 * A node may return under its name with a new address, while caches still give the old one or none.
 * So a dial also tries the address from which that node has just connected. It tries that one last,
 * since it may be a proxy's, and so that no caller can divert a link whose name works.
 */
export class HostAddresses {
  readonly #scheduler: Scheduler;
  readonly #lookUp: HostLookup;
  readonly #lastGood = new Map<string, readonly LookupAddress[]>();
  readonly #sightings = new Map<string, StoredSighting>();
  readonly #clock: Clock;

  constructor(scheduler: Scheduler, lookUp: HostLookup, clock: Clock) {
    this.#scheduler = scheduler;
    this.#lookUp = lookUp;
    this.#clock = clock;
  }

  async resolve(host: string): Promise<readonly LookupAddress[]> {
    const family = isIP(host);
    if (family !== 0) return [{ address: host, family }];
    const found = await this.#ask(host).catch((error: unknown) => {
      if (this.#sightingOf(host) === undefined) throw error;
      return NONE;
    });
    const { address } = this.#sightingOf(host) ?? {};
    if (address === undefined && found.length === 0) throw new Error(`${host} has no address`);
    if (address === undefined || found.some((each) => each.address === address)) return found;
    return [...found, { address, family: isIP(address) }];
  }

  /** Ignores a name that has never had an address, so that a misspelt one shows immediately. */
  noteCaller({ host, address }: HostSighting): void {
    if (this.#lastGood.has(host) || this.#sightings.has(host))
      this.#note({ host, address: address.replace(/^::ffff:(?=.*\.)/, "") }, true);
  }

  /** Takes a peer's sightings. Two nodes that have both moved find each other only in this way. */
  noteReported(sightings: readonly HostSighting[]): void {
    for (const each of sightings) {
      if (this.#sightingOf(each.host)?.isOwn !== true) this.#note(each, false);
    }
  }

  /** Returns this node's own latest sightings, for a peer that connects. */
  sightings(): readonly HostSighting[] {
    const own = [...this.#sightings.values()].filter(({ host }) => this.#sightingOf(host)?.isOwn);
    return own.slice(-SHARED_MAX).map(({ host, address }) => ({ host, address }));
  }

  #note({ host, address }: HostSighting, isOwn: boolean): void {
    if (isIP(address) === 0) return;
    setNewest(this.#sightings, host, { host, address, isOwn, atMs: this.#clock.monotonicMs() });
  }

  #sightingOf(host: string): StoredSighting | undefined {
    const found = this.#sightings.get(host);
    return found && this.#clock.monotonicMs() - found.atMs < SIGHTING_MS ? found : undefined;
  }

  async #ask(host: string): Promise<readonly LookupAddress[]> {
    const known = this.#lastGood.get(host) ?? NONE;
    const fresh = this.#lookUp(host).then((found) => setNewest(this.#lastGood, host, found));
    if (known.length === 0 && this.#sightingOf(host) === undefined) return fresh;
    const answer = fresh.catch((error: NodeJS.ErrnoException) => {
      // The name server says that the name is gone, so its address may be another machine's by now.
      if (error.code !== "ENOTFOUND") return known;
      setNewest(this.#lastGood, host, NONE);
      throw error;
    });
    return (await withTimeout(this.#scheduler, FRESH_WAIT_MS, answer)) ?? known;
  }
}

function setNewest<Value>(byHost: Map<string, Value>, host: string, value: Value): Value {
  byHost.delete(host);
  byHost.set(host, value);
  const [oldest = host] = byHost.keys();
  if (byHost.size > NAMES_MAX) byHost.delete(oldest);
  return value;
}
