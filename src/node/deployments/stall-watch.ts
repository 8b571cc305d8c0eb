import type { Clock } from "#base/clock";

/** Ticks come every second. Other nodes elect a new leader after 1.2 s of silence. */
const GAP_MS = 1_100;
/** A node has heard of its successors within this time after a stall. */
const DOUBT_MS = 5_000;
/** A node has read the input that has waited through a stall within this time after it. */
const UNREAD_MS = 200;

/**
 * Tells that this process has stood still, so that other nodes may lead by now. Each
 * question counts as a sign of life, so the late ticks of a busy node raise no doubt.
 */
export class StallWatch {
  readonly #clock: Clock;
  /** It is undefined while the node has no peers. */
  #ranAtMs: number | undefined;
  /** The last stall began at this wall-clock time, and ended at this monotonic one. */
  #last = { beganAtMs: 0, endedAtMs: Number.NEGATIVE_INFINITY };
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

  /** Returns the earliest wall-clock time at which the input that is read now may have arrived. */
  arrivalMs(): number {
    this.hasStalled();
    const { beganAtMs, endedAtMs } = this.#last;
    return this.#clock.monotonicMs() - endedAtMs < UNREAD_MS ? beganAtMs : this.#clock.nowMs();
  }

  /** Input that has waited during a stall may be handled before any timer notices that. */
  hasStalled(): boolean {
    if (this.#ranAtMs === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#ranAtMs > GAP_MS) {
      this.#last = { beganAtMs: this.#clock.nowMs() - (nowMs - this.#ranAtMs), endedAtMs: nowMs };
      this.#count++;
    }
    this.#ranAtMs = nowMs;
    return nowMs - this.#last.endedAtMs < DOUBT_MS;
  }
}
