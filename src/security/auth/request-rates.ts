import type { Clock } from "#base/clock";
import type { Rate } from "#security/permissions/rate";

/**
 * Tolerance for floating-point error. Without it, the intervals between a period's allowed requests
 * could add up to slightly more than the period.
 */
const ROUNDING_MS = 1e-5;
/** The most clients to track. Beyond that, the clients that have been idle longest are evicted. */
const CLIENTS_MAX = 100_000;

/** Limits the request rate of each client with a token bucket. */
export class RequestRateLimiter {
  readonly #clock: Clock;
  /**
   * For each client, the time at which its token bucket is full again. The most recently active
   * client is last.
   */
  readonly #busyUntilMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Counts a request and returns 0 if the client is within its rate. Otherwise returns how long the
   * client must wait.
   */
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
