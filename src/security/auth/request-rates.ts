import type { Clock } from "#base/clock";
import type { Rate } from "#security/permissions/rate";

/** The sum of the intervals of a period may be longer than the period, by rounding. */
const ROUNDING_MS = 1e-5;
/** Clients that are remembered; with more, those are forgotten that were quiet for longest. */
const CLIENTS_MAX = 100_000;

/** Bounds how many requests each client may send: a token bucket for each. */
export class RequestRates {
  readonly #clock: Clock;
  /** When the requests of each client would have ended, had they come evenly; latest last. */
  readonly #busyUntilMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a request; tells after how long the client may send one, and 0 if it may now. */
  waitMsOf(client: string, { count, periodMs }: Rate): number {
    const intervalMs = periodMs / count;
    const nowMs = this.#clock.monotonicMs();
    const busyUntilMs = Math.max(this.#busyUntilMs.get(client) ?? 0, nowMs);
    const waitMs = busyUntilMs + intervalMs - nowMs - periodMs;
    if (waitMs > ROUNDING_MS) return waitMs;
    this.#busyUntilMs.delete(client);
    this.#busyUntilMs.set(client, busyUntilMs + intervalMs);
    this.#forget(nowMs);
    return 0;
  }

  #forget(nowMs: number): void {
    for (const [client, busyUntilMs] of this.#busyUntilMs) {
      if (busyUntilMs > nowMs && this.#busyUntilMs.size <= CLIENTS_MAX) return;
      this.#busyUntilMs.delete(client);
    }
  }
}
