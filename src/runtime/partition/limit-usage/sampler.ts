import type { Clock } from "#base/clock";
import type { ReadPace } from "#runtime/partition-store/index";
import type { PartitionHost } from "../partition-host.ts";
import type { CoordinatorReader } from "./level-use.ts";

/**
 * Sets the minimum time between the starts of two samples: `restFactor` times as long as the last
 * sample took, within the bounds.
 */
export interface SamplingPace {
  readonly restMsMin: number;
  readonly restFactor: number;
  readonly restMsMax: number;
}

/**
 * Runs a sampling function when it is due, never concurrently. Slow samples are spaced further
 * apart, so that they use only a small share of the node's time.
 */
export class PacedSampler {
  readonly #clock: Clock;
  readonly #pace: SamplingPace;
  readonly #sample: (nowMs: number) => Promise<void>;
  #sampledAtMs = 0;
  /**
   * Minimum time from the start of the last sample to the next one. Infinite while a sample is
   * being taken.
   */
  #restMs = 0;

  constructor(clock: Clock, pace: SamplingPace, sample: (nowMs: number) => Promise<void>) {
    this.#clock = clock;
    this.#pace = pace;
    this.#sample = sample;
  }

  /** Takes a sample if one is due. */
  async sampleIfDue(): Promise<void> {
    const nowMs = Math.floor(this.#clock.nowMs());
    // Use the absolute difference, since the clock may have jumped back.
    if (Math.abs(nowMs - this.#sampledAtMs) < this.#restMs) return;
    const startMs = this.#clock.monotonicMs();
    this.#sampledAtMs = nowMs;
    this.#restMs = Number.POSITIVE_INFINITY;
    try {
      await this.#sample(nowMs);
    } finally {
      const { restMsMin, restFactor, restMsMax } = this.#pace;
      const restMs = restFactor * (this.#clock.monotonicMs() - startMs);
      this.#restMs = Math.max(restMsMin, Math.min(restMs, restMsMax));
    }
  }
}

/** Returns paced read access to a partition, or undefined unless this node leads it. */
export function findLocalCoordinator(
  host: PartitionHost,
  partitionId: number,
  pace: ReadPace,
): (CoordinatorReader & { readonly store: object }) | undefined {
  const { store, tables } = host.view(partitionId);
  if (store === undefined) return undefined;
  return {
    store,
    read: async (query) => store.read(query),
    tables: () => host.flush().then(() => tables.paced(pace)),
  };
}
