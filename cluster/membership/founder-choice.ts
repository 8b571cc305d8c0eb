import type { Clock } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { plainAddress } from "./neighbour-watch.ts";

/**
 * When a node without a cluster creates one, the most determined first: because an operator asks it
 * to, at once, when all nodes that it knows agree on it, never.
 */
const DETERMINATION = ["on-request", "at-once", "when-chosen", "never"] as const;

export type Provisioning = (typeof DETERMINATION)[number];

/** What a node without a cluster says of itself. */
export interface Candidate {
  readonly nodeName: string;
  /** Random identity of its data directory: a node is known by it, whatever its name. */
  readonly directoryId: string;
  readonly address: string;
  readonly provisioning: Provisioning;
}

/** A candidate, and how long ago a node heard of it. */
export interface Sighting {
  readonly candidate: Candidate;
  readonly agoMs: number;
}

/** What a node says to those that it knows, again and again until it belongs to a cluster. */
export interface Introduction {
  /** Left out by members, which only look for other nodes. */
  readonly candidate?: Candidate;
  /** True when it asks for consent to create the cluster. */
  readonly isFounding: boolean;
}

/** What it hears; a member of a cluster answers without `candidate`. */
export interface IntroductionReply {
  /** Members tell members whether they are connected with them. */
  readonly hearsCaller?: boolean;
  /** What the cluster of a member has started from, if not from nothing. */
  readonly seedOrigin?: string;
  /** True while it restores a cluster, or opens its logs: others wait as long as that takes. */
  readonly isPreparing?: boolean;
  readonly candidate?: Candidate;
  /** Other nodes that it knows of. */
  readonly others?: readonly Sighting[];
  /** True once this one has heard from every node that it is told about. */
  readonly isComplete?: boolean;
  /** Whom this one has given its consent: while it stands, no other node gets it. */
  readonly founder?: Candidate;
}

export interface FounderChoiceOptions {
  readonly clock: Clock;
  /** What this node says of itself; its provisioning may change. */
  self(): Candidate;
  /** Time after which no node waits for a silent one that it has only heard of. */
  readonly silenceMs: number;
}

/** How long a node that is told to create a cluster waits for one that has the consents. */
const FOUNDER_PATIENCE_MS = 5_000;
/** Nodes that are remembered; a cluster that starts with more of them has to be provisioned. */
const CANDIDATES_MAX = 256;
const TEXT_LENGTH_MAX = 1_024;

/**
 * Which of several nodes without a cluster creates it.
 *
 * F1 All nodes agree on an order: determination, then name. A node asks for consent only while none
 * that it has heard of comes before it. F2 It creates the cluster only with the consent of every
 * node that answers. F3 A consent belongs to one node until that one takes its request back: should
 * it fall silent, it may have created the cluster already.
 */
export class FounderChoice {
  readonly #options: FounderChoiceOptions;
  readonly #heard = new Map<string, { candidate: Candidate; atMs: number }>();
  #founder: Candidate | undefined;
  /** True once this node has heard from all that it is told about. */
  isComplete = false;

  constructor(options: FounderChoiceOptions) {
    this.#options = options;
  }

  get self(): Candidate {
    return this.#options.self();
  }

  /** The candidate that has this node's consent. */
  get founder(): Candidate | undefined {
    return this.#founder;
  }

  /** Answers the introduction of another node. */
  answer({ candidate, isFounding }: Introduction): IntroductionReply {
    if (candidate !== undefined && candidate.directoryId !== this.self.directoryId) {
      this.#note(candidate, 0);
      if (isFounding) this.#consent(candidate);
      else if (this.#founder?.directoryId === candidate.directoryId) this.#founder = undefined;
    }
    return {
      candidate: this.self,
      others: this.#sightings(),
      isComplete: this.isComplete,
      ...(this.#founder === undefined ? {} : { founder: this.#founder }),
    };
  }

  /** Takes what another node has answered. */
  learn({ candidate, others = [] }: IntroductionReply): void {
    if (candidate !== undefined) this.#note(candidate, 0);
    for (const { candidate: other, agoMs } of others) this.#note(other, agoMs);
  }

  /** Nodes heard of lately, this one excepted. */
  candidates(): readonly Candidate[] {
    return this.#sightings().map(({ candidate }) => candidate);
  }

  /** True if the node at an address has just been heard of: it belongs to no cluster. */
  isHeardOf(address: string): boolean {
    return [...this.#heard.values()].some(
      ({ candidate }) =>
        plainAddress(candidate.address) === plainAddress(address) &&
        this.#silenceOf(candidate) < FOUNDER_PATIENCE_MS,
    );
  }

  /** The first of those that are to create the cluster rather than this node. */
  rival(): Candidate | undefined {
    const { self } = this;
    return this.candidates()
      .filter((other) => other.provisioning !== "never" && comesBefore(other, self))
      .sort((left, right) => (comesBefore(left, right) ? -1 : 1))[0];
  }

  /** Begins to ask for consent; false while this node's own belongs to another one. */
  claim(): boolean {
    this.#consent(this.self);
    return this.#founder?.directoryId === this.self.directoryId;
  }

  /** Ends that without a cluster; the others hear so with the next introduction. */
  withdraw(): void {
    if (this.#founder?.directoryId === this.self.directoryId) this.#founder = undefined;
  }

  #consent(candidate: Candidate): void {
    const { self } = this;
    const isSelf = candidate.directoryId === self.directoryId;
    const isBehind = self.provisioning !== "never" && comesBefore(self, candidate);
    if (!isSelf && isBehind) return;
    if (this.#founder === undefined || this.#isOverruled(this.#founder, candidate)) {
      this.#founder = candidate;
    }
  }

  /** A node that is told to create the cluster takes over from one that is silent. */
  #isOverruled(founder: Candidate, candidate: Candidate): boolean {
    if (founder.directoryId === candidate.directoryId) return true;
    if (founder.directoryId === this.self.directoryId) return false;
    const isTold = candidate.provisioning === "on-request" || candidate.provisioning === "at-once";
    return isTold && this.#silenceOf(founder) >= FOUNDER_PATIENCE_MS;
  }

  #silenceOf({ directoryId }: Candidate): number {
    const atMs = this.#heard.get(directoryId)?.atMs ?? Number.NEGATIVE_INFINITY;
    return this.#options.clock.monotonicMs() - atMs;
  }

  #note(candidate: Candidate, agoMs: number): void {
    const { directoryId } = candidate;
    if (directoryId === this.self.directoryId) return;
    const atMs = this.#options.clock.monotonicMs() - agoMs;
    const known = this.#heard.get(directoryId);
    if (known === undefined && this.#heard.size >= CANDIDATES_MAX) return;
    if (known === undefined || atMs >= known.atMs) {
      this.#heard.set(directoryId, { candidate, atMs });
    }
  }

  #sightings(): Sighting[] {
    const { silenceMs } = this.#options;
    return [...this.#heard.values()]
      .map(({ candidate }) => ({ candidate, agoMs: this.#silenceOf(candidate) }))
      .filter(({ agoMs }) => agoMs < silenceMs);
  }
}

/**
 * Reads what a node says of itself.
 *
 * @throws ClusterError `INVALID_REQUEST`
 */
export function readIntroduction(value: unknown): Introduction {
  const { candidate, isFounding } = (value ?? {}) as Partial<Introduction>;
  if (candidate === undefined) return { isFounding: false };
  const { nodeName, directoryId, address, provisioning } = (candidate ?? {}) as Partial<Candidate>;
  const texts = [nodeName, directoryId, address];
  const isReadable = texts.every(
    (text) => typeof text === "string" && text.length <= TEXT_LENGTH_MAX,
  );
  if (!isReadable || !DETERMINATION.some((word) => word === provisioning)) {
    throw new ClusterError("INVALID_REQUEST", "A node that introduces itself says who it is");
  }
  return { candidate: candidate as Candidate, isFounding: isFounding === true };
}

/** The order that all nodes agree on. */
function comesBefore(left: Candidate, right: Candidate): boolean {
  const byProvisioning =
    DETERMINATION.indexOf(left.provisioning) - DETERMINATION.indexOf(right.provisioning);
  if (byProvisioning !== 0) return byProvisioning < 0;
  if (left.nodeName !== right.nodeName) return left.nodeName < right.nodeName;
  return left.directoryId < right.directoryId;
}
