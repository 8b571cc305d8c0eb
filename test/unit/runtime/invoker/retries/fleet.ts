/** Invokers and workers that crash, in virtual time. Each retry passes through its stored form. */
import type { AttemptEvent, InvocationId, StoredRetry } from "#core/model/index";
import type { InvokerHost } from "#runtime/invoker/index";
import { DEFAULT_RETRY_POLICY } from "#runtime/invoker/retries/retry-policy";
import type { Transport } from "#runtime/invoker/transport/transport";
import type { RetryPolicy } from "#runtime/schema/index";
import { DEPLOYMENT, entryOf, FakeNode, FakeStream, SERVICE } from "../fake-node.ts";
import { END, output, run } from "../messages.ts";

export interface Job {
  /** The time of its one step. */
  readonly stepMs: number;
  /** Its worker ends this long after the step began. With 0, it ends before it responds. */
  readonly crashMs?: () => number | undefined;
}

export interface Call extends Job {
  readonly id: InvocationId;
  node: FakeNode;
  token: number;
  /** How often a worker has taken it. */
  runs: number;
  hasStep: boolean;
  end?: { readonly kind: AttemptEvent["kind"]; readonly afterMs: number };
  isNamed?: boolean;
}

export interface FleetOptions {
  readonly seed: number;
  readonly nodes?: number;
  readonly workers?: number;
  readonly restartMs?: number;
  /** A proxy answers with 502 for a worker that is down, and resets the streams of a crash. */
  readonly hasProxy?: boolean;
  /** The proxy answers `GET /health` by itself. */
  readonly answersProbes?: boolean;
  /** Many long back-offs end on another node, as after failovers. */
  readonly movesCalls?: boolean;
  readonly policy?: Partial<RetryPolicy>;
}

const START_MS = 1_700_000_000_000;

export class Fleet {
  readonly calls = new Map<InvocationId, Call>();
  readonly workers: { isUp: boolean; readonly open: Map<FakeStream, boolean> }[];
  crashCount = 0;
  readonly #options: FleetOptions;
  readonly #nodes: FakeNode[];
  readonly #timers: { readonly dueMs: number; run: (() => void) | undefined }[] = [];
  #nowMs = START_MS;
  #state: number;

  constructor(options: FleetOptions) {
    this.#options = options;
    this.#state = Math.imul(options.seed + 1, 0x9e3779b1);
    const { nodes = 1, workers = 1 } = options;
    this.workers = Array.from({ length: workers }, () => ({ isUp: true, open: new Map() }));
    this.#nodes = Array.from({ length: nodes }, () => this.#createNode());
  }

  /** Returns a number from 0 to below 1. */
  random(): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    const mixed = Math.imul(this.#state ^ (this.#state >>> 16), 0x85ebca6b);
    const again = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
    return ((again ^ (again >>> 16)) >>> 0) / 2 ** 32;
  }

  after(delayMs: number, run: () => void) {
    const timer = { dueMs: this.#nowMs + delayMs, run: run as (() => void) | undefined };
    const index = this.#timers.findLastIndex(({ dueMs }) => dueMs > timer.dueMs);
    this.#timers.splice(index + 1, 0, timer);
    return { cancel: () => void Object.assign(timer, { run: undefined }) };
  }

  every(intervalMs: () => number, run: () => void): void {
    this.after(intervalMs(), () => {
      run();
      this.every(intervalMs, run);
    });
  }

  async pass(durationMs: number): Promise<void> {
    const endMs = this.#nowMs + durationMs;
    for (let next = this.#timers.at(-1); next && next.dueMs <= endMs; next = this.#timers.at(-1)) {
      this.#timers.pop();
      this.#nowMs = Math.max(this.#nowMs, next.dueMs);
      next.run?.();
      // The promises that a timer resolves settle before the next one fires.
      for (let turn = 0; turn < 8; turn++) await undefined;
    }
    this.#nowMs = endMs;
  }

  send(job: Job, count = 1): Call[] {
    return Array.from({ length: count }, () => {
      const id = `inv_${this.calls.size}` as InvocationId;
      const node = this.#anyOf(this.#nodes);
      const call: Call = { ...job, id, node, token: 0, runs: 0, hasStep: false };
      this.calls.set(id, call);
      this.handOver(call);
      return call;
    });
  }

  /** Starts an invocation, as its partition does after its creation, a back-off or a pause. */
  handOver(call: Call, retry?: StoredRetry): void {
    delete call.end;
    const handover = { invocationId: call.id, token: ++call.token, target: SERVICE };
    call.node.invoker.invoke(call.node, { ...handover, ...(retry && { retry }) });
  }

  crash(worker = this.#anyOf(this.workers), downMs = this.#options.restartMs ?? 400): void {
    if (!worker.isUp) return;
    this.crashCount++;
    worker.isUp = false;
    this.after(downMs * (1 + this.random() / 10), () => Object.assign(worker, { isUp: true }));
    const open = [...worker.open];
    worker.open.clear();
    for (const [stream, hasHead] of open) {
      if (this.#options.hasProxy !== true) stream.fail("CONNECTION_LOST");
      else if (hasHead) stream.fail("STREAM_RESET");
      else stream.answer(502);
    }
  }

  #anyOf<T>(all: readonly T[]): T {
    return all[Math.floor(this.random() * all.length)] as T;
  }

  /** A proxy picks any worker. Without one, a connection reaches a worker that is up. */
  #pickWorker() {
    const up = this.workers.filter(({ isUp }) => isUp);
    return this.#anyOf(this.#options.hasProxy === true || up.length === 0 ? this.workers : up);
  }

  #createNode(): FakeNode {
    const open: Transport["open"] = (request, handlers) => {
      const stream = new FakeStream(request, handlers);
      const call = this.calls.get(request.headers[0]?.[1] as InvocationId) as Call;
      this.after(1 + 10 * this.random(), () => this.#serve(call, stream));
      return stream.side;
    };
    const node: FakeNode = new FakeNode({
      clock: { nowMs: () => Math.floor(this.#nowMs), monotonicMs: () => this.#nowMs - START_MS },
      scheduler: { after: (delayMs, run) => this.after(delayMs, run) },
      random: {
        nextBelow: (bound) => Math.floor(this.random() * bound),
        nextBytes: (count) => new Uint8Array(count),
      },
      transports: () => ({ ...node.transport, open }),
    });
    this.every(
      () => 2_000,
      () => {
        const { outages } = node.invoker.retries;
        const isUp = this.#options.answersProbes || this.#pickWorker().isUp;
        if (isUp) outages.noteUp(DEPLOYMENT, this.#nowMs - START_MS, "probe");
        else outages.noteDown(DEPLOYMENT);
      },
    );
    const retryPolicy = { ...DEFAULT_RETRY_POLICY, ...this.#options.policy };
    node.schema.options = { ...node.schema.options, retryPolicy };
    const model = node.inputs.get(node.invoke());
    node.invoker.abortAll(node);
    const host: Partial<InvokerHost> = {
      storesRetries: () => true,
      report: (id, _token, events) => this.#record(this.calls.get(id) as Call, events),
      readInput: (id) => {
        const step = this.calls.get(id)?.hasStep ? [entryOf(0x0411, run(1).slice(8), 0)] : [];
        return Object.assign({}, model, { entries: [...(model?.entries ?? []), ...step] });
      },
    };
    return Object.assign(node, host);
  }

  #serve(call: Call | undefined, stream: FakeStream): void {
    if (call === undefined) return;
    const { hasProxy } = this.#options;
    const worker = this.#pickWorker();
    if (!worker.isUp && hasProxy) stream.answer(502);
    else if (!worker.isUp) stream.fail("CONNECT_FAILED");
    if (!worker.isUp) return;
    call.runs++;
    const crashMs = call.crashMs?.();
    worker.open.set(stream, crashMs !== 0);
    if (crashMs === 0) {
      this.crash(worker);
      return;
    }
    stream.head();
    const whileOpen = (delayMs: number, act: () => void) =>
      this.after(delayMs, () => worker.open.has(stream) && act());
    if (!call.hasStep) stream.send(run(1));
    if (crashMs !== undefined) whileOpen(crashMs, () => this.crash(worker));
    whileOpen(call.stepMs, () => {
      worker.open.delete(stream);
      stream.send(output(), END);
      stream.end();
    });
  }

  #record(call: Call, events: readonly AttemptEvent[]): void {
    for (const event of events) {
      if (event.kind === "command") call.hasStep = true;

      if (event.kind === "pause" || event.kind === "fail" || event.kind === "end")
        call.end = { kind: event.kind, afterMs: this.#nowMs - START_MS };
      if (event.kind !== "fail-attempt") continue;
      call.isNamed ||= event.cause.documentedCode === "CRASHES_WORKER";
      const retry = { ...(event.retry as StoredRetry), cause: event.cause };
      if (retry.isQueued && this.#options.movesCalls && this.random() < 0.3)
        call.node = this.#anyOf(this.#nodes);
      if (!retry.isQueued)
        this.after(2, () => call.node.invoker.attemptFailureRecorded(call.id, call.token));
      else this.after((retry.dueAtMs ?? 0) - this.#nowMs + 5, () => this.handOver(call, retry));
    }
  }
}
