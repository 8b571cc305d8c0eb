/**
 * A watchdog that kills the query process when it uses too much memory or stalls. It has its own
 * thread, so it works even while DuckDB and the main thread are busy. That thread costs a quarter
 * of the process's start, so a process that only answers short list queries never starts it.
 */
import { writeSync } from "node:fs";
import process from "node:process";
import { Worker } from "node:worker_threads";
import { operatingSystem } from "#async/operating-system";
import type { QueryMemoryBudget } from "./memory-budget.ts";

const CHECK_MS = 10;
/** While no request runs, the interval between checks that the node is still alive. */
const IDLE_CHECK_MS = 1_000;
const BEAT_MS = 250;
/** The interval between checks that the process and the nodes fit into their container. */
const CONTAINER_CHECK_MS = 100;
/**
 * A main thread that computes this long without yielding counts as stalled, since it blocks all
 * requests.
 */
const STALL_MS = 5_000;
/** Indexes into the array that the two threads share. */
const WATCHED = 0;
const BEATS = 1;
const LIMIT_MIB = 2;
const MIB = 1024 * 1024;

/**
 * The source code of the watchdog thread. To report a stall, it requires both enough failed checks
 * and enough CPU time used, so that a freeze of the whole machine does not count.
 */
const THREAD = `
const { shared, nodeId } = require("node:worker_threads").workerData;
const cpuMs = ({ user, system } = process.cpuUsage()) => (user + system) / 1000;
function end(cause) {
  try {
    require("node:fs").writeSync(2, "\\nwatchdog: " + cause + "\\n");
  } finally {
    process.kill(process.pid, "SIGKILL");
  }
}
for (let beats, looks, sinceMs; ; ) {
  // Throws once the node has gone.
  try { process.kill(nodeId, 0); } catch { end("orphaned"); }
  if (Atomics.wait(shared, ${WATCHED}, 0, ${IDLE_CHECK_MS}) === "timed-out") continue;
  if (process.memoryUsage.rss() > shared[${LIMIT_MIB}] * ${MIB}) end("memory");
  if (beats !== shared[${BEATS}]) [beats, looks, sinceMs] = [shared[${BEATS}], 0, cpuMs()];
  if (++looks > ${STALL_MS / CHECK_MS} && cpuMs() - sinceMs > ${STALL_MS}) end("stalled");
  Atomics.wait(shared, ${BEATS}, beats, ${CHECK_MS});
}`;

export class Watchdog {
  readonly #shared = new Int32Array(new SharedArrayBuffer(3 * Int32Array.BYTES_PER_ELEMENT));
  readonly #nodeId = process.ppid;
  #beatTimer: NodeJS.Timeout | undefined;
  #thread: Worker | undefined;

  constructor({ processBytesMax, container }: QueryMemoryBudget) {
    this.#setLimit(processBytesMax);
    if (container === undefined) return;
    // The process may take only what the nodes leave, also while it builds the index. Otherwise the
    // kernel would kill it, and Kubernetes would kill the nodes with it.
    setInterval(() => {
      const nodeBytes = operatingSystem.residentBytesOf(process.ppid) ?? 0;
      const leftBytes = container.limitBytes - container.nodeCount * nodeBytes;
      if (process.memoryUsage.rss() > leftBytes) this.endForMemory();
      this.#setLimit(Math.min(processBytesMax, leftBytes));
    }, CONTAINER_CHECK_MS).unref();
  }

  /**
   * Starts the thread, unless it runs. Call this before a user's statement, which may never yield.
   * Other requests start it once they have run for `BEAT_MS`.
   */
  start(): void {
    if (this.#thread !== undefined) return;
    const workerData = { shared: this.#shared, nodeId: this.#nodeId };
    this.#thread = new Worker(THREAD, { eval: true, workerData, name: "watchdog" });
    this.#thread.unref();
  }

  #setLimit(bytes: number): void {
    Atomics.store(this.#shared, LIMIT_MIB, Math.floor(bytes / MIB));
  }

  /**
   * True while the watchdog is active: a request is running, and is not just waiting for the SQL
   * index.
   */
  get isWatching(): boolean {
    return Atomics.load(this.#shared, WATCHED) > 0;
  }

  /**
   * Enables the watchdog while `work` runs. Between requests, DuckDB itself limits the memory that
   * the SQL index uses.
   */
  async during<T>(work: () => Promise<T>): Promise<T> {
    this.#count(1);
    try {
      return await work();
    } finally {
      this.#count(-1);
    }
  }

  /**
   * Suspends the watchdog, inside a call of `during`, while the request only waits for the SQL
   * index.
   */
  async except<T>(waiting: Promise<T>): Promise<T> {
    this.#count(-1);
    try {
      return await waiting;
    } finally {
      this.#count(1);
    }
  }

  /** Ends the process as if it had taken too much memory. */
  endForMemory(): void {
    writeSync(process.stderr.fd, "\nwatchdog: memory\n");
    process.kill(process.pid, "SIGKILL");
  }

  #count(change: 1 | -1): void {
    const beat = () => Atomics.add(this.#shared, BEATS, 1);
    beat();
    if (Atomics.add(this.#shared, WATCHED, change) + change > 0) {
      this.#beatTimer ??= setInterval(() => {
        this.start();
        beat();
      }, BEAT_MS);
      Atomics.notify(this.#shared, WATCHED);
    } else {
      clearInterval(this.#beatTimer);
      this.#beatTimer = undefined;
    }
  }
}
