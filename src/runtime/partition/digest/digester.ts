import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { KeyValueEngine } from "#engine";
import { partitionDigest } from "#runtime/partition-store/index";

export interface DigesterOptions {
  readonly engine: KeyValueEngine;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  /** Returns the load of this node, from 0 to 1. */
  busyShare(): number;
}

/** Pause after every few hundred rows, so computing a digest uses about a tenth of a core. */
const PAUSE_MS = 20;
/**
 * A node that is busier than `share` pauses for longer, so that its calls go first. It does so at
 * most `countMax` times while digests are waiting, since the leaders wait only for a limited time.
 */
const BUSY = { share: 0.5, pauseMs: 250, countMax: 480 };

/** Computes digests of the partitions of a node, one at a time, in the background. */
export class Digester {
  readonly #options: DigesterOptions;
  #last: Promise<unknown> = Promise.resolve();
  #waitingCount = 0;
  /** The number of long pauses since no digest was waiting. */
  #longPauses = 0;
  readonly #closing = new AbortController();

  constructor(options: DigesterOptions) {
    this.#options = options;
  }

  /**
   * Computes the digest of a partition as the engine holds it at the time of the call. Never
   * rejects: resolves with undefined if it fails or the node stops.
   */
  compute(partitionId: number): Promise<string | undefined> {
    const { signal } = this.#closing;
    if (signal.aborted) return Promise.resolve(undefined);
    const { engine, logger } = this.#options;
    const snapshot = engine.snapshot();
    if (this.#waitingCount++ === 0) this.#longPauses = 0;
    const computed = this.#last
      .then(() => partitionDigest(snapshot, partitionId, () => this.#pause()))
      .catch((error: unknown) => {
        if (!signal.aborted) {
          logger.warn("No digest of a partition", { partition: partitionId, error });
        }
        return undefined;
      })
      .finally(() => {
        this.#waitingCount--;
        return snapshot.release();
      });
    this.#last = computed;
    return computed;
  }

  /** Aborts the running computation, and resolves when the engine is no longer being read. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#last;
  }

  async #pause(): Promise<void> {
    const { scheduler, busyShare } = this.#options;
    const isLong = busyShare() > BUSY.share && this.#longPauses++ < BUSY.countMax;
    await sleep(scheduler, isLong ? BUSY.pauseMs : PAUSE_MS, this.#closing.signal);
    this.#closing.signal.throwIfAborted();
  }
}
