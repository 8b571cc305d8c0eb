import { sleep } from "#async/sleep";
import { backgroundScheduler } from "#async/timers";
import { QueryError } from "../query-error.ts";

/**
 * A client may cause one restart of the query process within this period before its requests are
 * delayed.
 */
const REMEMBERED_MS = 10 * 60_000;
/**
 * A client that repeatedly makes the query process restart is paused for this many times the
 * duration of the restart.
 */
const PAUSE_FACTOR = 5;
/** A request that would have to wait longer is refused. */
const WAIT_MS_MAX = 10_000;

const PAUSED = new QueryError(
  "TOO_MANY_REQUESTS",
  "Queries of this client made the node restart its query process, so the next ones have to " +
    "wait; try again later",
);

/** Delays the requests of a client that makes the query process restart again and again. */
export class CrashingClientThrottle {
  readonly #restartedAtMs = new Map<string, number>();
  readonly #pauses = new Map<string, Promise<unknown>>();

  /**
   * Records that a request of a client has crashed the process, and pauses a client that does so
   * repeatedly.
   * @param restarted resolves when the index of the next process is ready
   */
  blame(client: string, restarted: Promise<void>): void {
    const startMs = performance.now();
    for (const [other, atMs] of this.#restartedAtMs) {
      if (atMs + REMEMBERED_MS < startMs) this.#restartedAtMs.delete(other);
    }
    const isFirst = !this.#restartedAtMs.has(client);
    this.#restartedAtMs.set(client, startMs);
    if (isFirst) return;
    const paused = restarted.then(() => {
      const pauseMs = PAUSE_FACTOR * (performance.now() - startMs);
      this.#restartedAtMs.set(client, performance.now() + pauseMs);
      return sleep(backgroundScheduler, pauseMs);
    });
    this.hold(client, paused);
  }

  /** Makes the requests of a client wait until `until` resolves. */
  hold(client: string, until: Promise<unknown>): void {
    const pause = Promise.all([this.#pauses.get(client), until]).then(() => {
      if (this.#pauses.get(client) === pause) this.#pauses.delete(client);
    });
    this.#pauses.set(client, pause);
  }

  /**
   * Resolves when the client's pause ends. Returns undefined if the client is not paused.
   * @throws QueryError if the pause does not end within `WAIT_MS_MAX`
   */
  wait(client: string): Promise<void> | undefined {
    return this.#pauses.has(client) ? this.#wait(client) : undefined;
  }

  async #wait(client: string): Promise<void> {
    const late = Promise.withResolvers<never>();
    const timer = setTimeout(late.reject, WAIT_MS_MAX, PAUSED);
    try {
      while (this.#pauses.has(client)) await Promise.race([this.#pauses.get(client), late.promise]);
    } finally {
      clearTimeout(timer);
    }
  }
}
