/** A report that a node seems to have failed, which nodes gossip to their peers. */
export interface PeerFailureReport {
  readonly nodeId: number;
  /**
   * `silent` means that nothing was received from the node for a while, though it may just be slow.
   * `lost` means that it is down.
   */
  readonly kind: "silent" | "lost";
  /** True if this node has observed the failure itself, false if a peer has reported it. */
  readonly isOwn: boolean;
}

/** The same kind of report about a node is gossiped at most once in this time. */
const PAUSE_MS = 1_000;

/** Throttles the gossip about one node, so that reports do not circulate forever. */
export class GossipThrottle {
  readonly #sentAtMs = new Map<PeerFailureReport["kind"], number>();

  /**
   * True if a report of this kind may be gossiped now. If so, the next is allowed after `PAUSE_MS`.
   */
  isDue(kind: PeerFailureReport["kind"], nowMs: number): boolean {
    if (nowMs - (this.#sentAtMs.get(kind) ?? Number.NEGATIVE_INFINITY) < PAUSE_MS) return false;
    this.#sentAtMs.set(kind, nowMs);
    return true;
  }
}
