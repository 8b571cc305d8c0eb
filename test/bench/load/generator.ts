// The load generator as a process: takes jobs from its parent, one at a time.
import { performance } from "node:perf_hooks";
import process from "node:process";
import { SERVICES } from "../deployment/services.ts";
import { totalCpuMs } from "../process-usage.ts";
import { LoadConnection, serialize } from "./http-client.ts";
import type {
  AnyJob,
  AnyResult,
  CheckJob,
  CheckResult,
  GeneratorReport,
  Job,
  JobResult,
  NextRequest,
  Requests,
} from "./jobs.ts";
import { COUNTER_KEYS } from "./jobs.ts";
import { MixedLoad } from "./mixed-load.ts";
import { runPaced } from "./paced-load.ts";
import { nextRealRequestOf } from "./real-requests.ts";

const SAMPLES_MAX = 2_000_000;
const CHECKED_KEYS = 100;
/** A server that does not answer any more is given up this long after the end of a job. */
const DRAIN_TIMEOUT_MS = 60_000;

/** What each ledger has counted by key. */
const ledgers = new Map<string, Int32Array>();

/** A client has one connection, or one to each port if its requests choose their port. */
type Client = readonly LoadConnection[];

function nextOf(requests: Requests): () => NextRequest {
  if (requests.kind === "real") return nextRealRequestOf(requests);
  if (requests.kind === "call") {
    const request = { bytes: serialize(requests.path, requests.body) };
    return () => request;
  }
  if (requests.kind === "spread") {
    const all = requests.paths.map((path) => ({ bytes: serialize(path, "null") }));
    return () => randomOf(all);
  }
  if (requests.kind === "mix") {
    const parts = requests.parts.map(nextOf);
    return () => randomOf(parts)();
  }
  if (requests.kind === "send") {
    const { path, dueMs } = requests;
    return () => {
      const delayMs = Math.max(dueMs - Date.now(), 0);
      return { bytes: serialize(`${path}?delay=${delayMs}ms`, "null") };
    };
  }
  const counts = ledgerOf(requests.ledger);
  const all = Array.from({ length: COUNTER_KEYS }, (_, key) => ({
    bytes: serialize(`/${SERVICES.counter}/${key}/add`, "null"),
    portIndex: requests.portIndexes?.[key],
    onAnswered: () => {
      counts[key] = (counts[key] ?? 0) + 1;
    },
  }));
  return () => randomOf(all);
}

function randomOf<Item>(items: readonly Item[]): Item {
  return items[Math.floor(Math.random() * items.length)] as Item;
}

function ledgerOf(name: string): Int32Array {
  let counts = ledgers.get(name);
  if (counts === undefined) {
    counts = new Int32Array(COUNTER_KEYS);
    ledgers.set(name, counts);
  }
  return counts;
}

/** Keeps all connections busy until the time is over, then waits for what is under way. */
class Run {
  readonly #job: Job;
  readonly #next: () => NextRequest;
  readonly #latenciesMs = new Float64Array(SAMPLES_MAX);
  readonly #finished = Promise.withResolvers<void>();
  #answers = 0;
  #sent = 0;
  #errors = 0;
  #firstError: string | undefined;
  #underWay = 0;
  #isMeasuring = false;
  #isOver = false;

  constructor(job: Job) {
    this.#job = job;
    this.#next = nextOf(job.requests);
  }

  async execute(): Promise<JobResult> {
    const { serverPids, warmupMs, durationMs, countsDrain = false } = this.#job;
    const clients = await this.#connect();
    this.#isMeasuring = warmupMs === 0;
    let startMs = performance.now();
    let startCpuMs = totalCpuMs(serverPids);
    for (const client of clients) this.#send(client);
    if (warmupMs > 0) {
      await this.#passed(warmupMs);
      this.#isMeasuring = true;
      startMs = performance.now();
      startCpuMs = totalCpuMs(serverPids);
    }
    await this.#passed(durationMs);
    this.#isOver = true;
    if (countsDrain) await this.#drain();
    const seconds = (performance.now() - startMs) / 1000;
    const serverCpuMs = totalCpuMs(serverPids) - startCpuMs;
    const result = this.#summarize(seconds, serverCpuMs);
    this.#isMeasuring = false;
    if (!countsDrain) await this.#drain();
    for (const connection of clients.flat()) connection.close();
    return { ...result, errors: this.#errors, firstError: this.#firstError };
  }

  #connect(): Promise<readonly Client[]> {
    const { clients, ports, requests } = this.#job;
    const choosesPorts = requests.kind === "count" && requests.portIndexes !== undefined;
    const open = (port: number) =>
      LoadConnection.open(port, (error) => this.#onConnectionLost(error));
    return Promise.all(
      Array.from({ length: clients }, (_, client) => {
        const own = choosesPorts ? ports : [ports[client % ports.length] as number];
        return Promise.all(own.map(open));
      }),
    );
  }

  #send(client: Client): void {
    const { bytes, portIndex = 0, onAnswered, findError } = this.#next();
    const connection = client[portIndex] as LoadConnection;
    const startMs = performance.now();
    this.#underWay += 1;
    this.#sent += 1;
    connection.send(bytes, (status, body) => {
      this.#underWay -= 1;
      const error =
        status >= 300
          ? `HTTP ${status}: ${body.toString("utf8", 0, 300)}`
          : findError?.(body.toString());
      if (error === undefined) onAnswered?.();
      else this.#onError(error);
      if (this.#isMeasuring && this.#answers < SAMPLES_MAX) {
        this.#latenciesMs[this.#answers] = performance.now() - startMs;
        this.#answers += 1;
      }
      const isEnough = this.#sent >= (this.#job.total ?? Number.POSITIVE_INFINITY);
      if (!this.#isOver && !isEnough) this.#sendNext(client, startMs);
      else if (this.#underWay === 0) this.#finished.resolve();
    });
  }

  #sendNext(client: Client, lastMs: number): void {
    const restMs = lastMs + (this.#job.everyMs ?? 0) - performance.now();
    if (restMs <= 0) {
      this.#send(client);
      return;
    }
    // It counts as under way, so that the run does not end before.
    this.#underWay += 1;
    setTimeout(() => {
      this.#underWay -= 1;
      if (!this.#isOver) this.#send(client);
      else if (this.#underWay === 0) this.#finished.resolve();
    }, restMs);
  }

  /** Ends early when the last of `total` requests is answered. */
  async #passed(durationMs: number): Promise<void> {
    const timeout = Promise.withResolvers<void>();
    const timer = setTimeout(timeout.resolve, durationMs);
    await Promise.race([timeout.promise, this.#finished.promise]);
    clearTimeout(timer);
  }

  async #drain(): Promise<void> {
    if (this.#underWay === 0) return;
    await this.#passed(DRAIN_TIMEOUT_MS);
    if (this.#underWay > 0) this.#onError(`${this.#underWay} requests were never answered`);
  }

  #onError(message: string): void {
    this.#errors += 1;
    this.#firstError ??= message;
  }

  #onConnectionLost(error: Error): void {
    this.#onError(error.message);
    this.#underWay -= 1;
    if (this.#underWay === 0) this.#finished.resolve();
  }

  #summarize(seconds: number, serverCpuMs: number): JobResult {
    const answers = this.#answers;
    const sorted = this.#latenciesMs.subarray(0, answers).sort();
    const at = (part: number): number => sorted[Math.floor((answers - 1) * part)] ?? 0;
    return {
      answers,
      sent: this.#sent,
      errors: 0,
      firstError: undefined,
      seconds,
      p50Ms: at(0.5),
      p99Ms: at(0.99),
      serverCpuMs,
    };
  }
}

async function check(job: CheckJob): Promise<CheckResult> {
  const counts = ledgerOf(job.ledger);
  const connection = await LoadConnection.open(job.port, () => {});
  const differences: string[] = [];
  for (let i = 0; i < CHECKED_KEYS; i += 1) {
    const key = Math.floor((i * COUNTER_KEYS) / CHECKED_KEYS);
    const { promise, resolve } = Promise.withResolvers<string>();
    connection.send(serialize(`/${SERVICES.counter}/${key}/get`, "null"), (status, body) =>
      resolve(status < 300 ? body.toString() : `HTTP ${status}`),
    );
    const count = await promise;
    if (count !== String(counts[key])) {
      differences.push(`key ${key}: answered ${counts[key]} times, the server says ${count}`);
    }
  }
  connection.close();
  return { differences };
}

function report(message: GeneratorReport): void {
  process.send?.(message);
}

let mixed: MixedLoad | undefined;

async function resultOf(job: AnyJob): Promise<AnyResult> {
  if (job.kind === "job") return new Run(job).execute();
  if (job.kind === "paced") return runPaced(job);
  if (job.kind === "check") return check(job);
  if (job.kind === "start") return mixed?.execute();
  mixed = new MixedLoad(job);
  await mixed.connect();
  return undefined;
}

async function execute(job: AnyJob): Promise<void> {
  try {
    report({ kind: "result", result: await resultOf(job) });
  } catch (error) {
    report({ kind: "failed", message: String(error) });
  }
}

process.on("message", (job: AnyJob) => {
  execute(job).catch((error: unknown) => report({ kind: "failed", message: String(error) }));
});
process.on("disconnect", () => process.exit(0));
process.on("SIGINT", () => {}); // The parent stops its children.
report({ kind: "ready" });
