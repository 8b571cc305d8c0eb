import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import type { RetentionExpiry } from "#core/state-machine/index";

/**
 * Selects the retained invocations that expire up to `upToMs`. The scan starts behind `after`,
 * because scanning past deleted rows is slow.
 */
export interface RetentionExpiryRange {
  readonly after: RetentionExpiry | undefined;
  readonly upToMs: number;
}

export interface RetentionCleanerOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly intervalMs: number;
  /** Reads the next expiries in a range, oldest first. Flushes unwritten rows first. */
  pages(range: RetentionExpiryRange, limit: number): Promise<readonly RetentionExpiry[]>;
  /**
   * Proposes the removal. Resolves when it is applied, or with false if it could not be proposed.
   */
  purge(expiries: readonly RetentionExpiry[]): Promise<boolean>;
  onError(error: unknown): void;
}

const PAGE = 256;

/**
 * Purges completed invocations and journals whose retention has expired, page by page. Each page is
 * proposed only after the previous page is applied, so live work never queues behind much cleanup.
 */
export class RetentionCleaner {
  readonly #options: RetentionCleanerOptions;
  #next: ScheduledCall | undefined;
  #isClosed = false;

  constructor(options: RetentionCleanerOptions) {
    this.#options = options;
  }

  /** Runs one pass per interval. The first pass starts after 20 to 40 percent of the interval. */
  start(): void {
    const { intervalMs, random } = this.#options;
    this.#schedule((intervalMs * (20 + random.nextBelow(21))) / 100);
  }

  close(): void {
    this.#isClosed = true;
    this.#next?.cancel();
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed) return;
    this.#next = this.#options.scheduler.after(delayMs, () => {
      this.#pass().then(
        () => this.#schedule(this.#options.intervalMs),
        (error: unknown) => {
          this.#options.onError(error);
          this.#schedule(this.#options.intervalMs);
        },
      );
    });
  }

  async #pass(): Promise<void> {
    const upToMs = this.#options.clock.nowMs();
    let after: RetentionExpiry | undefined;
    while (!this.#isClosed) {
      const page = await this.#options.pages({ after, upToMs }, PAGE);
      if (page.length === 0 || !(await this.#options.purge(page))) return;
      after = page.at(-1);
    }
  }
}
