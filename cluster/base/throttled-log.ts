import type { Clock } from "./clock.ts";
import type { LogFields, Logger } from "./logger.ts";

/** The minimum time between two lines with the same key. */
const QUIET_MS = 10_000;
/** The most keys to remember. When the limit is reached, all are forgotten. */
const KEYS_MAX = 256;

/** A rate-limited logger for recurring events: it writes at most one line per key in `QUIET_MS`. */
export class ThrottledLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #loggedAtMs = new Map<string, number>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Logs a warning, unless a line with the same key was logged recently. */
  warn(key: string, message: string, fields: LogFields): void {
    if (this.#isDue(key)) this.#logger.warn(message, fields);
  }

  /**
   * Logs at the info level, unless a line with the same key was logged recently. Use it for events
   * that are not a problem of this node.
   */
  info(key: string, message: string, fields: LogFields): void {
    if (this.#isDue(key)) this.#logger.info(message, fields);
  }

  #isDue(key: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    const loggedAtMs = this.#loggedAtMs.get(key);
    if (loggedAtMs !== undefined && nowMs - loggedAtMs < QUIET_MS) return false;
    if (this.#loggedAtMs.size >= KEYS_MAX) this.#loggedAtMs.clear();
    this.#loggedAtMs.set(key, nowMs);
    return true;
  }
}
