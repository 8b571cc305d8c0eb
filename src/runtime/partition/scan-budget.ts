import { setMaxListeners } from "node:events";
import { sleep } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import { errorMessage } from "#base/error-message";
import type { ReadPace } from "#runtime/partition-store/index";

/** The loops that read whole tables at the node's pace. The cluster reference lists them. */
export type BackgroundScan =
  | "replicas"
  | "removed-deployments"
  | "declared-schedules"
  | "limit-usage"
  | "stalls"
  | "idle-meters"
  | "ticket-repair"
  | "retained-count"
  | "paused-count";

/** A scan whose latest round has not finished, and why. */
export interface ScanProblem {
  readonly scan: BackgroundScan;
  readonly partition?: number | undefined;
  readonly reason: string;
}

export interface ScanBudgetOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly scheduler: Scheduler;
  /** The setting `worker.background-scan-rate`. */
  readonly scanBytesPerSecond: number;
}

/** A scan rests only once it owes this much time, so a small table is read without a timer. */
const REST_MS_MIN = 250;

/**
 * The bytes that a node's background scans may read. A scan reads first, and then rests until its
 * debt is paid. The scans that are in debt share the rate equally, so a long one does not hold up a
 * short one. Time in which nothing is read earns no credit.
 */
export class ScanBudget {
  readonly #options: ScanBudgetOptions;
  readonly #debts = new Map<BackgroundScan, number>();
  #paidAtMs = 0;
  readonly #finishedAtMs = new Map<BackgroundScan, number>();
  readonly #problems = new Map<BackgroundScan, ScanProblem>();
  readonly #closing = new AbortController();

  constructor(options: ScanBudgetOptions) {
    this.#options = options;
    // Each resting scan of each partition listens to the signal.
    setMaxListeners(0, this.#closing.signal);
  }

  /** Adds bytes to a scan's debt, and returns the time for which the scan has to rest. */
  charge(scan: BackgroundScan, bytes: number): number {
    this.#payDebts();
    const own = (this.#debts.get(scan) ?? 0) + bytes;
    this.#debts.set(scan, own);
    let dueBytes = 0;
    for (const debt of this.#debts.values()) dueBytes += Math.min(debt, own);
    const restMs = Math.ceil((1_000 * dueBytes) / this.#options.scanBytesPerSecond);
    return restMs < REST_MS_MIN ? 0 : restMs;
  }

  /** Returns the pace for a scan's readers. It rejects once the node stops. */
  paceOf(scan: BackgroundScan): ReadPace {
    const { signal } = this.#closing;
    return async (bytes) => {
      const restMs = bytes === 0 ? 0 : this.charge(scan, bytes);
      if (restMs > 0) await sleep(this.#options.scheduler, restMs, signal);
      signal.throwIfAborted();
    };
  }

  /** Runs one round of a scan, and records its end or its failure. Settles as `read` does. */
  async round<T>(scan: BackgroundScan, read: (pace: ReadPace) => Promise<T>): Promise<T> {
    try {
      const result = await read(this.paceOf(scan));
      this.noteRound(scan);
      return result;
    } catch (error) {
      this.noteFailure(scan, error);
      throw error;
    }
  }

  noteFailure(scan: BackgroundScan, error: unknown): void {
    this.#problems.set(scan, { scan, reason: errorMessage(error) });
  }

  noteRound(scan: BackgroundScan): void {
    this.#finishedAtMs.set(scan, this.#options.clock.monotonicMs());
    this.#problems.delete(scan);
  }

  /** Drops the age and the problem of a scan that this node no longer runs. */
  forget(scan: BackgroundScan): void {
    this.#finishedAtMs.delete(scan);
    this.#problems.delete(scan);
  }

  /** Returns the time since the last complete round of each scan that has had one. */
  agesMs(): readonly (readonly [BackgroundScan, number])[] {
    const nowMs = this.#options.clock.monotonicMs();
    return Array.from(this.#finishedAtMs, ([scan, atMs]) => [scan, nowMs - atMs] as const);
  }

  get problems(): readonly ScanProblem[] {
    return [...this.#problems.values()];
  }

  close(): void {
    this.#closing.abort();
  }

  #payDebts(): void {
    const nowMs = this.#options.clock.monotonicMs();
    let bytes = ((nowMs - this.#paidAtMs) * this.#options.scanBytesPerSecond) / 1_000;
    this.#paidAtMs = nowMs;
    // The smallest debt goes first, so that the others get what it leaves of its share.
    const debts = [...this.#debts].sort(([, a], [, b]) => a - b);
    for (const [at, [scan, debt]] of debts.entries()) {
      const paid = Math.min(debt, bytes / (debts.length - at));
      bytes -= paid;
      this.#debts.set(scan, debt - paid);
    }
  }
}
