import { backoffMs } from "#async/backoff";
import type { Clock, Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import type { Conditions } from "#base/conditions";
import type { Logger } from "#base/logger";
import {
  type ContactNodesOptions,
  type ContactResult,
  contactNodesToJoin,
  type JoinReply,
} from "./first-contact.ts";
import type { FounderElection, ProvisioningMode } from "./founder-choice.ts";
import { normalizeAddress } from "./neighbour-watch.ts";

export interface ClusterSearchOptions extends ContactNodesOptions {
  readonly seedAddresses: readonly string[];
  /**
   * Resolves a seed address to the addresses of all nodes that share its host name. Without this
   * function, each seed address counts as one node.
   */
  addressesBehind?(address: string): Promise<readonly string[]>;
  /** Whether the address's host name definitely does not exist. */
  isUnknownName?(address: string): Promise<boolean>;
  /** Decides which of several nodes without a cluster creates it. */
  readonly choice: FounderElection;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly conditions: Conditions;
  readonly initializationMs: number;
  readonly nameTakenMs: number;
  /**
   * With `autoProvision`, the time that a node waits for seeds that are down before it creates a
   * cluster.
   */
  readonly downMs: number;
  /**
   * How long to wait for a seed node that has no cluster and does not answer `cluster.introduce`,
   * before assuming that its version lacks that RPC.
   */
  readonly strangerMs: number;
  /**
   * Collects evidence that this node belongs to an existing cluster that it cannot reach. The node
   * then does not create a cluster.
   */
  readonly signs?: { noteTlsOnly(address: string): void; find(): string | undefined } | undefined;
  /** Returns true if the node is stopping, which ends the search. */
  isOver(): boolean;
}

const BACKOFF = { firstMs: 100, maxMs: 500 };
/** Interval at which the search logs what it is waiting for. */
const LOG_INTERVAL_MS = 5_000;
/**
 * Time for which the other nodes' consent to this node creating the cluster stays valid. A node
 * that stalled for longer must request it again.
 */
const CONSENT_MS = 5_000;
/** An empty node cannot tell a first start from a lost disk, so an operator has to decide. */
const ALONE =
  "it has no data, knows no other node, and creates no cluster by itself with --production, " +
  "require-protection or auto-provision = false. If it is new or restores a backup, run " +
  '"stet cluster provision" once';
const ADVICE: Readonly<Record<ProvisioningMode, string>> = {
  never:
    "start its other nodes, or correct the addresses. Only if no node has " +
    'a cluster, run "stet cluster provision"',
  "when-chosen":
    "waiting for the nodes that are named here, which may have one; if they do not, start them, " +
    'or run "stet cluster provision"',
  "at-once":
    "it is unknown whether the nodes that are named here have one; if they do not, start them, " +
    'or run "stet cluster provision"',
  "on-request": "waiting for the nodes that are named here",
};

/**
 * Polls the seeds, and all nodes that it learns of through them, until a cluster admits this node
 * or this node may create one.
 *
 * Each round contacts every address. The node may create a cluster only if no node that it reached
 * belongs to one, no seed might belong to one, no other candidate takes precedence, and every
 * candidate consents.
 */
export class ClusterSearch {
  readonly #options: ClusterSearchOptions;
  readonly #startMs: number;
  /**
   * The time of the last response from each address; initially, the time when the address became
   * known.
   */
  readonly #heardAtMs = new Map<string, number>();
  /**
   * The seeds' resolved addresses in the last round. Host names may gain and lose addresses at any
   * time.
   */
  #seeds: readonly string[] = [];
  /** True if every seed address has turned out to be this node itself. */
  isAlone = false;
  /**
   * Addresses of the seed nodes that are definitely not running. Tracked only in the provisioning
   * mode `at-once`.
   */
  #down: ReadonlySet<string> = new Set();
  /** Directory ids of the nodes that a seed address reached in the last round. */
  #reached: ReadonlySet<string> = new Set();
  /** The seed addresses at which no candidate answered in the last round. */
  #unanswered: readonly string[];
  #takenSinceMs: number | undefined;
  #loggedAtMs: number;
  #wake: () => void = () => undefined;

  constructor(options: ClusterSearchOptions) {
    this.#options = options;
    this.#unanswered = options.seedAddresses;
    this.#startMs = options.clock.monotonicMs();
    this.#loggedAtMs = this.#startMs;
  }

  /**
   * Counts the machines that may hold the replicas of a new cluster: those that this node has heard
   * of, and one for each other seed, which may start later.
   */
  countMachines(): number {
    const { choice } = this.#options;
    const known = [choice.self, ...choice.candidates()];
    const absent = new Set(this.#unanswered.map(normalizeAddress));
    for (const { address } of known) absent.delete(normalizeAddress(address));
    return known.filter(({ isAuxiliary }) => isAuxiliary !== true).length + absent.size;
  }

  /** Starts the next round immediately, because this node's provisioning mode has changed. */
  wake(): void {
    this.#wake();
  }

  /**
   * Resolves with the reply of the member that admitted this node. Resolves with `undefined` if
   * this node should create the cluster, or if the search was aborted.
   * @throws ClusterError `INITIALIZATION_TIMED_OUT`, `NODE_NAME_TAKEN` and other refusals
   */
  async run(): Promise<JoinReply | undefined> {
    try {
      return await this.#run();
    } finally {
      this.#options.conditions.clear("START_WAITS");
    }
  }

  async #run(): Promise<JoinReply | undefined> {
    const { clock, choice, conditions, initializationMs, isOver, signs } = this.#options;
    let sinceMs = this.#startMs;
    for (let round = 0; ; round++) {
      if (isOver()) return undefined;
      const contacts = await this.#contactAll();
      const joined = contacts.find((contact) => contact.kind === "joined");
      if (joined !== undefined) return joined.reply;
      this.#checkName(contacts);
      const sign = signs?.find();
      const obstacles = [...(sign === undefined ? [] : [sign]), ...this.#obstacles(contacts)];
      if (obstacles.length === 0 && choice.self.provisioning !== "never") {
        const refusal = await this.#askForConsent(contacts);
        if (refusal === undefined) return undefined;
        obstacles.push(refusal);
      }
      if (contacts.some(isPreparing)) sinceMs = clock.monotonicMs();
      if (clock.monotonicMs() - sinceMs >= initializationMs) throw this.#timedOut(obstacles);
      conditions.report("START_WAITS", { detail: obstacles.join("; ") || ALONE });
      this.#logWaiting(contacts, obstacles);
      await this.#pause(backoffMs(BACKOFF, round));
    }
  }

  async #contactAll(): Promise<readonly ContactResult[]> {
    const { clock, choice, signs } = this.#options;
    this.#seeds = await this.#findSeeds();
    const heardOf = choice
      .candidates()
      .filter(({ directoryId }) => !this.#reached.has(directoryId));
    const addresses = [...this.#seeds, ...heardOf.map(({ address }) => address)].filter(Boolean);
    const introduction = { candidate: choice.self, isFounding: false };
    const all = await contactNodesToJoin(this.#options, [...new Set(addresses)], introduction);
    // A node may be among its own seeds, under a name that it does not recognize.
    const contacts = all.filter((contact) => directoryOf(contact) !== choice.self.directoryId);
    this.isAlone = contacts.length === 0;
    const seeds = contacts.filter(({ address }) => this.#seeds.includes(address));
    this.#reached = new Set(seeds.flatMap((contact) => directoryOf(contact) ?? []));
    this.#unanswered = seeds.filter((seed) => !directoryOf(seed)).map(({ address }) => address);
    for (const contact of contacts) {
      if (contact.kind !== "silent") this.#heardAtMs.set(contact.address, clock.monotonicMs());
      if (contact.kind === "candidate") choice.learn(contact.reply);
      if (contact.kind === "silent" && contact.isMute) signs?.noteTlsOnly(contact.address);
    }
    this.#down = await this.#findDown(seeds);
    choice.isComplete = this.#missing(contacts, "when-chosen").length === 0;
    return contacts;
  }

  async #findSeeds(): Promise<readonly string[]> {
    const { clock, seedAddresses, addressesBehind } = this.#options;
    const lists = await Promise.all(
      seedAddresses.map((address) => addressesBehind?.(address) ?? [address]),
    );
    const seeds = [...new Set(lists.flat())];
    for (const address of seeds) {
      if (!this.#heardAtMs.has(address)) this.#heardAtMs.set(address, clock.monotonicMs());
    }
    return seeds;
  }

  /**
   * Fails the join once another node has held this node's name for `nameTakenMs`. It waits that
   * long because the other node may just have died, which frees the name once the cluster notices.
   */
  #checkName(contacts: readonly ContactResult[]): void {
    const { clock, nameTakenMs } = this.#options;
    const holder = contacts.find((contact) => contact.kind === "busy" && contact.nameTaken);
    const nowMs = clock.monotonicMs();
    this.#takenSinceMs = holder === undefined ? undefined : (this.#takenSinceMs ?? nowMs);
    if (this.#takenSinceMs === undefined || nowMs - this.#takenSinceMs < nameTakenMs) return;
    if (holder?.kind === "busy" && holder.nameTaken !== undefined) throw holder.nameTaken;
  }

  /** Returns the reasons why this node cannot create a cluster now, as messages for operators. */
  #obstacles(contacts: readonly ContactResult[]): string[] {
    const { choice } = this.#options;
    const { provisioning } = choice.self;
    const obstacles = contacts.flatMap((contact) =>
      contact.kind === "busy" ? [`${contact.address}: ${contact.reason}`] : [],
    );
    if (provisioning === "never") {
      // This node never creates a cluster itself, so report what every contacted node responded.
      return contacts.map((contact) => `${contact.address}: ${reasonOf(contact)}`);
    }
    obstacles.push(...this.#missing(contacts, provisioning));
    if (provisioning === "when-chosen") {
      const unfinished = contacts.filter(
        (contact) => contact.kind === "candidate" && contact.reply.isComplete !== true,
      );
      obstacles.push(...unfinished.map(({ address }) => `${address}: waits for others itself`));
    }
    const rival = choice.rival();
    if (rival !== undefined) obstacles.push(`Node "${rival.nodeName}" is to create the cluster`);
    return obstacles;
  }

  /** Describes the seeds that might still belong to a cluster. */
  #missing(contacts: readonly ContactResult[], provisioning: ProvisioningMode): string[] {
    return contacts.flatMap((contact) => {
      if (!this.#seeds.includes(contact.address)) return [];
      if (contact.kind !== "silent" && contact.kind !== "stranger") return [];
      const isOpen = !this.#isWithoutCluster(contact, provisioning);
      return isOpen ? [`${contact.address}: ${contact.reason}`] : [];
    });
  }

  /**
   * Whether a seed node that does not answer `cluster.introduce` may be assumed to have no cluster.
   * - Always, if an operator requested the new cluster.
   * - A seed of an older version: after `strangerMs`, or immediately in the mode `at-once`.
   * - A silent seed: if it was recently seen without a cluster. Otherwise only in the mode
   *   `at-once`, once it has been down (not merely unreachable) for `downMs`.
   */
  #isWithoutCluster({ address, kind }: ContactResult, provisioning: ProvisioningMode): boolean {
    const { clock, choice, downMs, strangerMs } = this.#options;
    if (provisioning === "on-request") return true;
    const nowMs = clock.monotonicMs();
    if (kind === "stranger") {
      return provisioning === "at-once" || nowMs - this.#startMs >= strangerMs;
    }
    if (choice.isHeardOf(address)) return true;
    const heardAtMs = this.#heardAtMs.get(address) ?? this.#startMs;
    return provisioning === "at-once" && this.#down.has(address) && nowMs - heardAtMs >= downMs;
  }

  async #findDown(seeds: readonly ContactResult[]): Promise<ReadonlySet<string>> {
    const { isUnknownName, choice } = this.#options;
    const down = new Set<string>();
    if (choice.self.provisioning !== "at-once") return down;
    for (const contact of seeds) {
      if (contact.kind !== "silent") continue;
      const isDown = contact.isRefused || (await isUnknownName?.(contact.address)) === true;
      if (isDown) down.add(contact.address);
    }
    return down;
  }

  /**
   * Requests consent to create the cluster from every candidate that responded. Returns the
   * obstacle, or `undefined` if all consent.
   */
  async #askForConsent(contacts: readonly ContactResult[]): Promise<string | undefined> {
    const { clock, choice } = this.#options;
    const { directoryId } = choice.self;
    if (!choice.claim()) return `Node "${choice.founder?.nodeName}" is creating the cluster`;
    const startMs = clock.monotonicMs();
    const others = contacts.filter((contact) => contact.kind === "candidate");
    const addresses = others.map(({ address }) => address);
    const introduction = { candidate: choice.self, isFounding: true };
    const answers = await contactNodesToJoin(this.#options, addresses, introduction);
    const refusal = answers.find(
      (answer) => answer.kind !== "candidate" || answer.reply.founder?.directoryId !== directoryId,
    );
    if (refusal === undefined && clock.monotonicMs() - startMs < CONSENT_MS) return undefined;
    choice.withdraw();
    return refusal === undefined ? "This node did not run" : `${refusal.address}: does not consent`;
  }

  #logWaiting(contacts: readonly ContactResult[], waitingFor: readonly string[]): void {
    const { clock, logger } = this.#options;
    if (clock.monotonicMs() - this.#loggedAtMs < LOG_INTERVAL_MS) return;
    this.#loggedAtMs = clock.monotonicMs();
    logger.warn(`Still no cluster: ${this.#adviceFor(contacts)}`, { seeds: waitingFor });
  }

  #adviceFor(contacts: readonly ContactResult[]): string {
    const { choice, signs } = this.#options;
    const isNameTaken = contacts.some((contact) => contact.kind === "busy" && contact.nameTaken);
    if (isNameTaken) return "waiting for the other node to go";
    if (contacts.some(isPreparing)) return "waiting for a node that restores it, or is starting";
    if (signs?.find() !== undefined) return "this node has one, and cannot join it as it is set up";
    if (contacts.length === 0 && choice.self.provisioning === "never") return ALONE;
    return ADVICE[choice.self.provisioning];
  }

  #pause(pauseMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.scheduler.after(pauseMs, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #timedOut(obstacles: readonly string[]): ClusterError {
    const { initializationMs, signs } = this.#options;
    const advice =
      signs?.find() === undefined ? ". Provision the cluster, or correct the addresses" : "";
    return new ClusterError(
      "INITIALIZATION_TIMED_OUT",
      `No cluster took this node in within ${initializationMs} ms (seeds: ` +
        `${obstacles.join("; ") || "none"})${advice}`,
    );
  }
}

function directoryOf(contact: ContactResult): string | undefined {
  return contact.kind === "candidate" ? contact.candidate.directoryId : undefined;
}

/**
 * Whether the contacted node is still starting or restoring a cluster. However long that takes, it
 * will admit this node afterwards.
 */
function isPreparing(contact: ContactResult): boolean {
  if (contact.kind === "candidate") return contact.reply.isPreparing === true;
  return contact.kind === "busy" && contact.isPreparing === true;
}

function reasonOf(contact: ContactResult): string {
  if (contact.kind === "candidate" && isPreparing(contact)) return "Restores the cluster";
  if (contact.kind === "candidate") return "Belongs to no cluster yet";
  return contact.kind === "joined" ? "Has taken this node in" : contact.reason;
}
