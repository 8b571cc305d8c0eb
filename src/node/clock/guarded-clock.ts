import { type Clock, FUTURE_MS_MIN, STEADY_MS } from "#base/clock";
import { type ClockOrigin, type ClockWitnesses, chooseTime } from "./choose-time.ts";

/** Readings within this time after a check need no check of their own. */
const CHECKED_MS = 250;

/**
 * The clock from which all parts of a node read the time of `chooseTime`. Until there is one, it
 * gives the wall clock's, and the node's start waits. So no part has to check.
 *
 * A reading costs one comparison more than that of the wall clock: a jump that matters leaves the
 * short range which the last check has covered.
 */
export class GuardedClock implements Clock {
  readonly monotonicMs: () => number;
  readonly idleMs?: () => number;
  readonly witnesses: () => ClockWitnesses;
  readonly #wall: Clock;
  readonly #listeners = new Set<() => void>();
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #time: ClockOrigin | undefined;
  #aheadMs = 0;
  /** The latest origin in use since the listeners were called. */
  #latestOriginMs = Number.NEGATIVE_INFINITY;
  /** The monotonic time at which the node got its time, or at which that last jumped. */
  #unsteadyAtMs: number;

  constructor(wall: Clock, witnesses: () => ClockWitnesses, isTrusted = false) {
    this.witnesses = witnesses;
    this.#wall = wall;
    this.monotonicMs = wall.monotonicMs.bind(wall);
    if (wall.idleMs !== undefined) this.idleMs = wall.idleMs.bind(wall);
    if (isTrusted) this.#time = { originMs: wall.nowMs() - wall.monotonicMs(), isConfirmed: true };
    this.#unsteadyAtMs = wall.monotonicMs();
  }

  nowMs(): number {
    const wallMs = this.#wall.nowMs();
    const sinceMs = wallMs - this.#checkedAtMs;
    return sinceMs >= 0 && sinceMs < CHECKED_MS ? wallMs - this.#aheadMs : this.#check();
  }

  onSetBack(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  isSteady(): boolean {
    this.nowMs();
    return this.monotonicMs() - this.#unsteadyAtMs >= STEADY_MS;
  }

  /** Returns the time in use, and how far the wall clock is ahead of it. */
  status(): { readonly time: ClockOrigin | undefined; readonly aheadMs: number } {
    this.nowMs();
    return { time: this.#time, aheadMs: this.#aheadMs };
  }

  /** Call this when the witnesses have changed. */
  reconsider(): void {
    this.#checkedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Tells the listeners if the time has stepped far back. The node calls this every second. */
  reportSetBack(): void {
    const { time } = this.status();
    if (time === undefined || this.#latestOriginMs - time.originMs <= FUTURE_MS_MIN) return;
    this.#latestOriginMs = time.originMs;
    for (const listener of [...this.#listeners]) listener();
  }

  #check(): number {
    const beforeMs = this.monotonicMs();
    const wallMs = this.#wall.nowMs();
    // A process that is stopped between the two readings would see a jump that has not happened.
    if (this.monotonicMs() - beforeMs > CHECKED_MS) return this.#check();
    const ownMs = wallMs - beforeMs;
    const time = chooseTime(ownMs, this.#time, this.witnesses());
    this.#checkedAtMs = wallMs;
    if (time === undefined) return wallMs;
    const jumpMs = Math.abs(time.originMs - (this.#time?.originMs ?? Infinity));
    if (jumpMs > FUTURE_MS_MIN) this.#unsteadyAtMs = beforeMs;
    this.#time = time;
    this.#latestOriginMs = Math.max(this.#latestOriginMs, time.originMs);
    // Both origins lack a fraction of a millisecond. Rounding up keeps timers from firing early.
    this.#aheadMs = Math.ceil(ownMs - time.originMs);
    return wallMs - this.#aheadMs;
  }
}
