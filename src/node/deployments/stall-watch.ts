import type { Clock } from "#base/clock";

/** Ticks come every second. Other nodes elect a new leader after 1.2 s of silence. */
const GAP_MS = 1_100;
/** A node has heard of its successors within this time after a stall. */
const DOUBT_MS = 5_000;

/**
 * Tells the invoker that its process has stood still, so that other nodes may lead by now. Each
 * question counts as a sign of life, so the late ticks of a busy node raise no doubt.
 */
export class StallWatch {
  readonly #clock: Clock;
  /** It is undefined while the node has no peers. */
  #ranAtMs: number | undefined;
  #doubtsUntilMs = 0;
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  tick(hasPeers: boolean): void {
    this.hasStalled();
    this.#ranAtMs = hasPeers ? this.#clock.monotonicMs() : undefined;
  }

  count(): number {
    this.hasStalled();
    return this.#count;
  }

  /** Input that has waited during a stall may be handled before any timer notices that. */
  hasStalled(): boolean {
    if (this.#ranAtMs === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#ranAtMs > GAP_MS) {
      this.#doubtsUntilMs = nowMs + DOUBT_MS;
      this.#count++;
    }
    this.#ranAtMs = nowMs;
    return nowMs < this.#doubtsUntilMs;
  }
}
