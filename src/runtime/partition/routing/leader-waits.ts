import type { Clock } from "#base/clock";

/** An election takes less than this. */
const ELECTION_MS = 3_000;
/**
 * Limits on the bytes of waiting calls: per partition after `ELECTION_MS`, and per node at all
 * times.
 */
const PARTITION_BYTES_MAX = 16 * 1024 * 1024;
const NODE_BYTES_MAX = 256 * 1024 * 1024;
/** Approximate memory overhead of a waiting call, besides its payload. */
const CALL_BYTES = 4 * 1024;

interface Waiting {
  bytes: number;
  /**
   * The time at which calls began to wait for this partition's leader. They wait in short intervals
   * between retries, and `lastAtMs` is when the latest interval began.
   */
  readonly firstAtMs: number;
  lastAtMs: number;
}

/** Bounds the memory of the calls that wait for partitions to get a leader. */
export class LeaderWaitBudget {
  readonly #clock: Clock;
  readonly #byPartition = new Map<number, Waiting>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(clock: Clock, memoryScale = 1) {
    this.#bytesMax = NODE_BYTES_MAX * memoryScale;
    this.#clock = clock;
  }

  /** True if a further call may begin to wait. */
  hasCapacity(partitionId: number): boolean {
    const { bytes, firstAtMs, lastAtMs } = this.#waitingFor(partitionId);
    const isFull = lastAtMs - firstAtMs > ELECTION_MS && bytes >= PARTITION_BYTES_MAX;
    return !isFull && this.#bytes < this.#bytesMax;
  }

  /**
   * Counts a call's bytes toward the memory limits until `step`, one interval of waiting for a
   * leader, resolves.
   */
  async hold(partitionId: number, payloadBytes: number, step: Promise<void>): Promise<void> {
    const waiting = this.#waitingFor(partitionId);
    const bytes = CALL_BYTES + payloadBytes;
    waiting.bytes += bytes;
    this.#bytes += bytes;
    await step;
    waiting.bytes -= bytes;
    this.#bytes -= bytes;
  }

  #waitingFor(partitionId: number): Waiting {
    const nowMs = this.#clock.monotonicMs();
    let waiting = this.#byPartition.get(partitionId);
    // If no call is waiting and the last wait is longer ago than an election takes, the partition
    // has had a leader in between, so restart the timing.
    if (waiting === undefined || (waiting.bytes === 0 && nowMs - waiting.lastAtMs > ELECTION_MS)) {
      waiting = { bytes: 0, firstAtMs: nowMs, lastAtMs: nowMs };
      this.#byPartition.set(partitionId, waiting);
    }
    waiting.lastAtMs = nowMs;
    return waiting;
  }
}
