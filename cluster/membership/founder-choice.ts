import type { Clock } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { normalizeAddress } from "./neighbour-watch.ts";

/**
 * The provisioning modes, which say when a node without a cluster creates one: at an operator's
 * request, immediately, once all known nodes agree, or never. A node with an earlier mode takes
 * precedence.
 */
const PROVISIONING_ORDER = ["on-request", "at-once", "when-chosen", "never"] as const;

export type ProvisioningMode = (typeof PROVISIONING_ORDER)[number];

/** A node without a cluster, as it describes itself to other nodes. */
export interface FounderCandidate {
  readonly nodeName: string;
  /** Random id of the node's data directory, which identifies the node regardless of its name. */
  readonly directoryId: string;
  readonly address: string;
  readonly provisioning: ProvisioningMode;
  /**
   * True if the node adds no machine for replicas: it lacks the roles, or it is not the first node
   * of its machine. Older versions omit this field.
   */
  readonly isAuxiliary?: boolean;
}

/**
 * A node without a cluster, and the time since it was last seen, directly or through other nodes.
 */
export interface CandidateSighting {
  readonly candidate: FounderCandidate;
  readonly agoMs: number;
}

/**
 * The request that a node sends repeatedly to all nodes that it knows, until it belongs to a
 * cluster.
 */
export interface NodeIntroduction {
  /**
   * Describes the sending node, if it has no cluster yet. A cluster member, which sends this
   * request only as a connectivity probe, leaves it out.
   */
  readonly candidate?: FounderCandidate;
  /** True if the sender requests consent to create the cluster. */
  readonly isFounding: boolean;
}

/** The response to an introduction. A member of a cluster responds without `candidate`. */
export interface IntroductionReply {
  /** Set by members: whether the responder has a live connection with the caller. */
  readonly hearsCaller?: boolean;
  /**
   * Identifies the backup or snapshots from which the responder's cluster was restored, if it was.
   */
  readonly seedOrigin?: string;
  /**
   * True while the responder restores a cluster or opens its logs. Other nodes wait as long as that
   * takes.
   */
  readonly isPreparing?: boolean;
  readonly candidate?: FounderCandidate;
  /** Other candidates that the responder knows of. */
  readonly others?: readonly CandidateSighting[];
  /** True once the responder has reached every seed node in its configuration. */
  readonly isComplete?: boolean;
  /**
   * The node that the responder has agreed may create the cluster. The responder agrees to no other
   * node until that node withdraws.
   */
  readonly founder?: FounderCandidate;
}

export interface FounderElectionOptions {
  readonly clock: Clock;
  /** Returns this node's description. Its provisioning mode may change. */
  self(): FounderCandidate;
  /**
   * Time after which a node stops waiting for a silent node that it knows only through other nodes.
   */
  readonly silenceMs: number;
}

/**
 * If the node chosen to create the cluster is silent for this long, a node that was explicitly told
 * to create the cluster may take over.
 */
const FOUNDER_TIMEOUT_MS = 5_000;
/**
 * The most candidates to remember. A cluster that starts with more nodes must be provisioned by an
 * operator.
 */
const CANDIDATES_MAX = 256;
const TEXT_LENGTH_MAX = 1_024;

/**
 * Decides which of several nodes without a cluster creates it.
 *
 * - F1 All nodes agree on an order: provisioning mode, then name. A node requests consent only
 *   while no candidate that it knows of precedes it.
 * - F2 A node creates the cluster only with the consent of every node that responds.
 * - F3 A consent belongs to one node until that node withdraws its request. If the node falls
 *   silent, it may already have created the cluster.
 */
export class FounderElection {
  readonly #options: FounderElectionOptions;
  readonly #heard = new Map<string, { candidate: FounderCandidate; atMs: number }>();
  #founder: FounderCandidate | undefined;
  /** True once this node has reached every seed node in its configuration. */
  isComplete = false;

  constructor(options: FounderElectionOptions) {
    this.#options = options;
  }

  get self(): FounderCandidate {
    return this.#options.self();
  }

  /** The node that this node has agreed may create the cluster, if any. */
  get founder(): FounderCandidate | undefined {
    return this.#founder;
  }

  /**
   * Handles another node's `cluster.introduce` request, which may ask for consent to create the
   * cluster. Returns the reply.
   */
  answer({ candidate, isFounding }: NodeIntroduction): IntroductionReply {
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

  /** Records the nodes without a cluster that another node's reply lists. */
  learn({ candidate, others = [] }: IntroductionReply): void {
    if (candidate !== undefined) this.#note(candidate, 0);
    for (const { candidate: other, agoMs } of others) this.#note(other, agoMs);
  }

  /** Returns the recently seen candidates, excluding this node. */
  candidates(): readonly FounderCandidate[] {
    return this.#sightings().map(({ candidate }) => candidate);
  }

  /** Whether the node at this address was recently seen to belong to no cluster. */
  isHeardOf(address: string): boolean {
    return [...this.#heard.values()].some(
      ({ candidate }) =>
        normalizeAddress(candidate.address) === normalizeAddress(address) &&
        this.#silenceOf(candidate) < FOUNDER_TIMEOUT_MS,
    );
  }

  /**
   * Returns the node that has the highest precedence for creating the cluster, if it outranks this
   * node.
   */
  rival(): FounderCandidate | undefined {
    const { self } = this;
    return this.candidates()
      .filter((other) => other.provisioning !== "never" && comesBefore(other, self))
      .sort((left, right) => (comesBefore(left, right) ? -1 : 1))[0];
  }

  /**
   * Votes for this node as the cluster's creator, before it requests the other nodes' consent.
   * Returns false if it has already agreed to another node.
   */
  claim(): boolean {
    this.#consent(this.self);
    return this.#founder?.directoryId === this.self.directoryId;
  }

  /**
   * Withdraws this node's request to create the cluster. Other nodes learn of that from its next
   * `cluster.introduce` call.
   */
  withdraw(): void {
    if (this.#founder?.directoryId === this.self.directoryId) this.#founder = undefined;
  }

  #consent(candidate: FounderCandidate): void {
    const { self } = this;
    const isSelf = candidate.directoryId === self.directoryId;
    const isBehind = self.provisioning !== "never" && comesBefore(self, candidate);
    if (!isSelf && isBehind) return;
    if (this.#founder === undefined || this.#isOverruled(this.#founder, candidate)) {
      this.#founder = candidate;
    }
  }

  /**
   * Whether `candidate` may take over from `founder`, the node chosen to create the cluster. It may
   * if it was explicitly told to create the cluster, and `founder` has been silent for too long.
   */
  #isOverruled(founder: FounderCandidate, candidate: FounderCandidate): boolean {
    if (founder.directoryId === candidate.directoryId) return true;
    if (founder.directoryId === this.self.directoryId) return false;
    const isInstructed =
      candidate.provisioning === "on-request" || candidate.provisioning === "at-once";
    return isInstructed && this.#silenceOf(founder) >= FOUNDER_TIMEOUT_MS;
  }

  #silenceOf({ directoryId }: FounderCandidate): number {
    const atMs = this.#heard.get(directoryId)?.atMs ?? Number.NEGATIVE_INFINITY;
    return this.#options.clock.monotonicMs() - atMs;
  }

  #note(candidate: FounderCandidate, agoMs: number): void {
    const { directoryId } = candidate;
    if (directoryId === this.self.directoryId) return;
    const atMs = this.#options.clock.monotonicMs() - agoMs;
    const known = this.#heard.get(directoryId);
    if (known === undefined && this.#heard.size >= CANDIDATES_MAX) return;
    if (known === undefined || atMs >= known.atMs) {
      this.#heard.set(directoryId, { candidate, atMs });
    }
  }

  #sightings(): CandidateSighting[] {
    const { silenceMs } = this.#options;
    return [...this.#heard.values()]
      .map(({ candidate }) => ({ candidate, agoMs: this.#silenceOf(candidate) }))
      .filter(({ agoMs }) => agoMs < silenceMs);
  }
}

/**
 * Validates and returns the introduction that another node has sent.
 * @throws ClusterError `INVALID_REQUEST`
 */
export function readIntroduction(value: unknown): NodeIntroduction {
  const { candidate, isFounding } = (value ?? {}) as Partial<NodeIntroduction>;
  if (candidate === undefined) return { isFounding: false };
  const { nodeName, directoryId, address, provisioning } = (candidate ??
    {}) as Partial<FounderCandidate>;
  const texts = [nodeName, directoryId, address];
  const isReadable = texts.every(
    (text) => typeof text === "string" && text.length <= TEXT_LENGTH_MAX,
  );
  if (!isReadable || !PROVISIONING_ORDER.some((word) => word === provisioning)) {
    throw new ClusterError("INVALID_REQUEST", "A node that introduces itself says who it is");
  }
  return { candidate: candidate as FounderCandidate, isFounding: isFounding === true };
}

/**
 * Compares candidates in the order that all nodes agree on: provisioning mode, name, directory id.
 */
function comesBefore(left: FounderCandidate, right: FounderCandidate): boolean {
  const byProvisioning =
    PROVISIONING_ORDER.indexOf(left.provisioning) - PROVISIONING_ORDER.indexOf(right.provisioning);
  if (byProvisioning !== 0) return byProvisioning < 0;
  if (left.nodeName !== right.nodeName) return left.nodeName < right.nodeName;
  return left.directoryId < right.directoryId;
}
