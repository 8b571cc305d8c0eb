import type { Clock } from "#base/clock";

/** Ticks come every second. Other nodes elect a new leader after 1.2 s of silence. */
const GAP_MS = 1_800;
/** A node has heard of its successors within this time after a stall. */
const DOUBT_MS = 5_000;

/** Tells the invoker that its process has stood still, so that other nodes may lead by now. */
export class StallWatch {
  readonly #clock: Clock;
  #tickAtMs: number | undefined;
  #doubtsUntilMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  tick(hasPeers: boolean): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - (this.#tickAtMs ?? nowMs) > GAP_MS) this.#doubtsUntilMs = nowMs + DOUBT_MS;
    this.#tickAtMs = hasPeers ? nowMs : undefined;
  }

  /** Input that has waited during a stall may be handled before the next tick. */
  hasStalled(): boolean {
    if (this.#tickAtMs === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    return nowMs < this.#doubtsUntilMs || nowMs - this.#tickAtMs > GAP_MS;
  }
}
