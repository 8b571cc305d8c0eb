import { sleep } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import { formatAllows } from "#core/records/formats";
import type { DigestSlice } from "#core/state-machine/index";
import type { KeyValueEngine, KeyValueReader } from "#engine";
import { partitionDigest, sliceDigest } from "#runtime/partition-store/index";
import type { ScanBudget } from "../scan-budget.ts";

export interface DigesterOptions {
  readonly engine: KeyValueEngine;
  readonly scheduler: Scheduler;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly scans: Pick<ScanBudget, "charge">;
  format(): number;
}

/** What a replica has computed at one log index. */
export interface ReplicaDigest {
  readonly digest: string;
  /** The time that the replica's node needs before it reads more. */
  readonly restMs: number;
  /** Where the next slice begins. Only the local replica says it, and not after the last row. */
  readonly next?: Uint8Array | undefined;
}

/** The pause after each step of a digest, which takes a few milliseconds. */
const PAUSE_MS = { background: 20, requested: 2 };
/** An operator's request counts for this long. */
const HURRY_MS = 900_000;

/**
 * Computes digests of the partitions of a node, one at a time. It reads without waiting for the
 * node's budget, so that it holds the engine's snapshot only briefly. The leader rests afterwards.
 */
export class Digester {
  readonly #options: DigesterOptions;
  #last: Promise<unknown> = Promise.resolve();
  #hurriedUntilMs = Number.NEGATIVE_INFINITY;
  readonly #closing = new AbortController();

  constructor(options: DigesterOptions) {
    this.#options = options;
  }

  /**
   * Computes the digest of a slice, or else of the whole partition, as the engine holds it at the
   * time of the call. Never rejects: resolves with undefined if it fails or the node stops.
   */
  compute(partitionId: number, slice?: DigestSlice): Promise<ReplicaDigest | undefined> {
    const { signal } = this.#closing;
    if (signal.aborted) return Promise.resolve(undefined);
    const { engine, logger } = this.#options;
    const snapshot = engine.snapshot();
    const computed = this.#last
      .then(() =>
        slice ? this.#ofSlice(snapshot, partitionId, slice) : this.#ofWhole(snapshot, partitionId),
      )
      .catch((error: unknown) => {
        if (!signal.aborted) {
          logger.warn("Could not compute a partition digest", { partition: partitionId, error });
        }
        return undefined;
      })
      .finally(() => snapshot.release());
    this.#last = computed;
    return computed;
  }

  /** Takes only short pauses for a while, since an operator is waiting for digests. */
  hurry(): void {
    this.#hurriedUntilMs = this.#options.clock.monotonicMs() + HURRY_MS;
  }

  /** Aborts the running computation, and resolves when the engine is no longer being read. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#last;
  }

  get #isHurried(): boolean {
    return this.#options.clock.monotonicMs() < this.#hurriedUntilMs;
  }

  async #ofSlice(reader: KeyValueReader, partitionId: number, slice: DigestSlice) {
    const pause = () => this.#pause(this.#isHurried);
    const { digest, next, bytes } = await sliceDigest(reader, partitionId, slice, pause);
    return { digest, next, restMs: this.#options.scans.charge("replicas", bytes) };
  }

  async #ofWhole(reader: KeyValueReader, partitionId: number): Promise<ReplicaDigest> {
    const { scans, format } = this.#options;
    // Once leaders compare in slices, only an operator has a whole partition read.
    const isRequested = this.#isHurried || formatAllows(format(), "digest-slices");
    let readBytes = 0;
    const digest = await partitionDigest(reader, partitionId, (bytes) => {
      readBytes = bytes;
      return this.#pause(isRequested || this.#isHurried);
    });
    return { digest, restMs: isRequested ? 0 : scans.charge("replicas", readBytes) };
  }

  async #pause(isRequested: boolean): Promise<void> {
    const { signal } = this.#closing;
    const pauseMs = isRequested ? PAUSE_MS.requested : PAUSE_MS.background;
    await sleep(this.#options.scheduler, pauseMs, signal);
    signal.throwIfAborted();
  }
}
