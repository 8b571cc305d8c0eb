/** Keeps the workers of one deployment by name, and lists them for operators. */

import { shortenText } from "#core/model/index";
import type { WorkerStatus } from "../transport.ts";
import { Worker } from "./worker.ts";

/** A worker stays listed for this long without a connection, or for longer if it was lost. */
const ABSENT_MS_MAX = 60_000;
const LOST_MS_MAX = 600_000;
/** Beyond this many workers, the table forgets the absent ones early. */
const WORKERS_MAX = 1_000;
const NAME_LENGTH_MAX = 100;
/** This is below the rate of a sick worker, which falls under that before each try. */
const FAILING_RATE = 0.1;

/** A worker through which calls could go now, or which finishes its last ones. */
export interface PresentWorker {
  readonly worker: Worker;
  readonly isLeaving?: boolean;
}

interface Entry {
  readonly worker: Worker;
  seenAtMs: number;
  /** Says why the worker's latest connection has ended, unless this node closed it. */
  absence: "left" | "lost" | undefined;
}

export class WorkerTable {
  readonly #entries = new Map<string, Entry>();
  readonly #present: () => readonly PresentWorker[];
  #sweepAtMs = 0;

  constructor(present: () => readonly PresentWorker[]) {
    this.#present = present;
  }

  /** Returns the worker with this name at this address, and notes that it is there. */
  named(given: string, address: string | undefined, nowMs: number): Worker {
    const name = shortenText(given, NAME_LENGTH_MAX);
    const known = this.#entries.get(keyOf({ name, address }));
    if (known !== undefined) {
      known.seenAtMs = nowMs;
      known.absence = undefined;
      return known.worker;
    }
    if (nowMs >= this.#sweepAtMs || this.#entries.size >= WORKERS_MAX) this.#sweep(nowMs);
    const counts = { name, address, openCalls: 0, calls: 0, failures: 0, lastFailure: undefined };
    const worker = new Worker(counts, nowMs);
    if (this.#entries.size < WORKERS_MAX) {
      const entry = { worker, seenAtMs: nowMs, absence: undefined };
      this.#entries.set(keyOf(counts), entry);
    }
    return worker;
  }

  /** Notes the end of a connection. It shows only if the worker has no other. */
  noteAbsence({ counts }: Worker, absence: Entry["absence"], nowMs: number): void {
    const entry = this.#entries.get(keyOf(counts));
    if (entry === undefined) return;
    entry.seenAtMs = nowMs;
    entry.absence = absence;
  }

  /** Notes that an address takes no connections. */
  noteDown(address: string, failure: string, nowMs: number): void {
    const worker = this.named(address, address, nowMs);
    worker.counts.lastFailure = failure;
    this.noteAbsence(worker, "lost", nowMs);
  }

  /** Forgets the addresses that took no connection, unless a worker is expected there. */
  forgetDown(expected: () => readonly string[]): void {
    let kept: ReadonlySet<string | undefined> | undefined;
    for (const [key, { worker, absence }] of this.#entries) {
      const { address, calls, openCalls } = worker.counts;
      if (absence !== "lost" || calls + openCalls > 0) continue;
      kept ??= new Set(expected());
      if (!kept.has(address)) this.#entries.delete(key);
    }
  }

  hasFailingName(nowMs: number): boolean {
    return [...this.#entries.values()].some(
      ({ worker }) =>
        worker.counts.name !== worker.counts.address && worker.failureRate(nowMs) > FAILING_RATE,
    );
  }

  list(nowMs: number): WorkerStatus[] {
    const present = this.#sweep(nowMs);
    const named = new Set<string | undefined>();
    for (const { counts } of this.#present().map(({ worker }) => worker))
      if (counts.name !== counts.address) named.add(counts.address);
    return [...this.#entries.values()].flatMap((entry) => {
      const { counts } = entry.worker;
      const ways = present.get(counts) ?? [];
      const isUnused = counts.openCalls + counts.calls === 0;
      // A connection has its address for a name until its first response.
      if (isUnused && counts.name === counts.address && named.has(counts.address)) return [];
      if (ways.length === 0 && entry.absence === "left") return [];
      return { ...counts, state: stateOf(entry, ways, nowMs) };
    });
  }

  /** Forgets workers that have been absent for long, and returns the others' connections. */
  #sweep(nowMs: number) {
    this.#sweepAtMs = nowMs + ABSENT_MS_MAX;
    const present = Map.groupBy(this.#present(), ({ worker }) => worker.counts);
    for (const [key, { worker, seenAtMs, absence }] of this.#entries) {
      if (present.has(worker.counts) || worker.counts.openCalls > 0) continue;
      const isOld = nowMs - seenAtMs >= (absence === "lost" ? LOST_MS_MAX : ABSENT_MS_MAX);
      if (isOld || this.#entries.size >= WORKERS_MAX * 0.9) this.#entries.delete(key);
    }
    return present;
  }
}

function keyOf({ name, address }: Pick<WorkerStatus, "name" | "address">): string {
  return `${address} ${name}`;
}

function stateOf(
  { worker, absence }: Entry,
  ways: readonly PresentWorker[],
  nowMs: number,
): WorkerStatus["state"] {
  if (ways.length === 0 && absence === "lost") return "down";
  const staying = ways.filter(({ isLeaving }) => isLeaving !== true);
  if (ways.length > 0 && staying.length === 0) return "leaving";
  const judged = ways.length > 0 ? staying : [{ worker }];
  const sick = judged.filter((each) => each.worker.isSick);
  if (sick.length * 2 > judged.length) return "sick";
  return worker.newness(nowMs) > 0 ? "new" : "ready";
}
