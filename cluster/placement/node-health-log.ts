import type { Clock } from "#base/clock";
import type { NodeInfo } from "../membership/membership.ts";
import type { NodeHealth } from "./decide.ts";

interface Observation {
  isAlive: boolean;
  sinceMs: number;
}

const ALWAYS = Number.NEGATIVE_INFINITY;

/** Tracks how long each node has been dead or alive, as seen from this node. */
export class NodeHealthTracker {
  readonly #clock: Clock;
  readonly #observations = new Map<number, Observation>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Records the current liveness. A node that is alive when first seen counts as having always been
   * alive.
   */
  observe(nodes: readonly NodeInfo[]): void {
    const nowMs = this.#clock.monotonicMs();
    for (const { nodeId, isAlive } of nodes) {
      const known = this.#observations.get(nodeId);
      if (known === undefined) {
        this.#observations.set(nodeId, { isAlive, sinceMs: isAlive ? ALWAYS : nowMs });
      } else if (known.isAlive !== isAlive) {
        known.isAlive = isAlive;
        known.sinceMs = nowMs;
      }
    }
    for (const nodeId of this.#observations.keys()) {
      if (!nodes.some((node) => node.nodeId === nodeId)) this.#observations.delete(nodeId);
    }
  }

  /**
   * Discards earlier observations. A node that has just become the controller starts without
   * history.
   */
  reset(nodes: readonly NodeInfo[]): void {
    this.#observations.clear();
    this.observe(nodes);
  }

  /** Returns a node's liveness. A node that was never observed counts as having just died. */
  of(nodeId: number): NodeHealth {
    const known = this.#observations.get(nodeId);
    if (known === undefined) return { isAlive: false, sinceMs: 0 };
    return { isAlive: known.isAlive, sinceMs: this.#clock.monotonicMs() - known.sinceMs };
  }
}
