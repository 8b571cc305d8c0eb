/** An invoker with a hand-driven clock, transport and partition: nothing happens by itself. */
import { Secret } from "#base/secret";
import {
  type AttemptEvent,
  COMMAND_TYPES,
  type DeploymentId,
  encodeInput,
  type InvocationId,
  type InvocationTarget,
  type JournalEntry,
  mintInvocationId,
} from "#core/model/index";
import {
  encodeFrame,
  type Frame,
  FrameDecoder,
  invocationContentType,
} from "#core/service-protocol/index";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import {
  type AttemptInput,
  createInvoker,
  type EagerState,
  type HandoverToken,
  type InvokerHost,
  type InvokerOptions,
  type NodeInvoker,
  type StateSelection,
} from "#runtime/invoker/index";
import {
  type StreamHandlers,
  type Transport,
  TransportError,
  type TransportErrorCode,
  type TransportRequest,
  type TransportStats,
} from "#runtime/invoker/transport/transport";
import type {
  HandlerOptions,
  ResolvedDeployment,
  ResolvedHandler,
  SchemaView,
} from "#runtime/schema/index";

export const DEPLOYMENT = "dp_1a" as DeploymentId;
export const OTHER_DEPLOYMENT = "dp_1b" as DeploymentId;

export const SERVICE: InvocationTarget = {
  serviceType: "service",
  handlerType: "shared",
  service: "Svc",
  handler: "h",
  key: undefined,
  scope: undefined,
};
export const OBJECT: InvocationTarget = {
  serviceType: "virtual-object",
  handlerType: "exclusive",
  service: "Obj",
  handler: "h",
  key: "k/1",
  scope: undefined,
};
export const WORKFLOW: InvocationTarget = {
  serviceType: "workflow",
  handlerType: "workflow",
  service: "Wf",
  handler: "run",
  key: "w",
  scope: undefined,
};

const OPTIONS: HandlerOptions = {
  ...STANDARD_SCHEMA_DEFAULTS,
  public: true,
  inactivityTimeoutMs: 60_000,
  abortTimeoutMs: 600_000,
  journalRetentionMs: 1000,
  idempotencyRetentionMs: 500,
  workflowCompletionRetentionMs: 2000,
  retryPolicy: {
    initialIntervalMs: 100,
    factor: 2,
    maxIntervalMs: 1000,
    maxAttempts: 3,
    onMaxAttempts: "pause",
  },
};

/** A registry with one service of each type on one deployment; fields can be changed. */
export class FakeSchema implements SchemaView {
  version = 1;
  options: HandlerOptions = OPTIONS;
  latest = DEPLOYMENT;
  libraryOrder: string | undefined;
  readonly deployments = new Map<DeploymentId, ResolvedDeployment>();

  constructor() {
    this.addDeployment({});
  }

  addDeployment(overrides: Partial<ResolvedDeployment>): void {
    const deployment: ResolvedDeployment = {
      id: DEPLOYMENT,
      uri: "http://handlers:9080/prefix?q=1",
      httpVersion: "h2",
      protocolMode: "bidi-stream",
      minProtocolVersion: 5,
      maxProtocolVersion: 7,
      additionalHeaders: [["x-extra", new Secret("1")]],
      ...overrides,
    };
    this.deployments.set(deployment.id, deployment);
  }

  resolveHandler(service: string, handler: string): ResolvedHandler | undefined {
    const target = [SERVICE, OBJECT, WORKFLOW].find((item) => item.service === service);
    if (target === undefined || !this.deployments.has(this.latest)) return undefined;
    if (handler === "missing") return undefined;
    return {
      service,
      serviceType: target.serviceType,
      handler,
      handlerType: target.handlerType,
      deploymentId: this.latest,
      revision: 1,
      options: this.options,
      libraryOrder: this.libraryOrder,
      inputRules: [],
      ...(handler === "mark" && { failureOf: SERVICE.handler }),
      ...(handler === "markOther" && { failureOf: "other" }),
      output: { contentType: undefined, setContentTypeIfEmpty: false },
    };
  }

  resolvePinnedHandler(id: DeploymentId, service: string, handler: string) {
    return this.deployments.has(id) ? this.resolveHandler(service, handler) : undefined;
  }

  serviceType(service: string) {
    return [SERVICE, OBJECT, WORKFLOW].find((item) => item.service === service)?.serviceType;
  }

  handlerNames(): readonly string[] {
    return [];
  }

  serviceNames(): readonly string[] {
    return [];
  }

  deployment(id: DeploymentId): ResolvedDeployment | undefined {
    return this.deployments.get(id);
  }
}

const NO_STATS: TransportStats = {
  connections: 1,
  connecting: 0,
  streamsActive: 0,
  streamsQueued: 0,
  connectionsOpenedTotal: 1,
};

/** One opened stream, driven by the test as the deployment. */
export class FakeStream {
  readonly request: TransportRequest;
  readonly #handlers: StreamHandlers;
  readonly #sent: Uint8Array[] = [];
  /** What the transport was told about the call: a failure, or undefined for a success. */
  readonly outcomes: (string | undefined)[] = [];
  isEnded = false;
  isReset = false;
  isReading = true;
  /** While this is true, the deployment reads only when the test calls `drain`. */
  isStalled = false;

  constructor(request: TransportRequest, handlers: StreamHandlers) {
    this.request = request;
    this.#handlers = handlers;
  }

  /** All frames that were sent so far. */
  get sent(): Frame[] {
    const decoder = new FrameDecoder(1_000_000);
    decoder.push(Buffer.concat(this.#sent));
    const frames: Frame[] = [];
    for (let frame = decoder.next(); frame?.kind === "frame"; frame = decoder.next()) {
      frames.push(frame);
    }
    return frames;
  }

  readonly side = {
    write: (data: Uint8Array | readonly Uint8Array[]): boolean => {
      if (this.isEnded) throw new Error("write after end");
      for (const part of data instanceof Uint8Array ? [data] : data) {
        this.#sent.push(part.slice());
        if (this.isStalled) this.side.bufferedBytes += part.length;
      }
      return !this.isStalled;
    },
    end: () => {
      this.isEnded = true;
    },
    reset: () => {
      this.isReset = true;
    },
    bufferedBytes: 0,
    pauseReading: () => {
      this.isReading = false;
    },
    resumeReading: () => {
      this.isReading = true;
    },
    noteOutcome: (failure: string | undefined) => void this.outcomes.push(failure),
  };

  drain(): void {
    this.side.bufferedBytes = 0;
    this.#handlers.onDrain?.();
  }

  head(status = 200, headers: Readonly<Record<string, string>> = {}): void {
    const version = Number(this.request.staticHeaders?.[0]?.[1].slice(-1));
    const all = { "content-type": invocationContentType(version), ...headers };
    this.#handlers.onHead(status, new Map(Object.entries(all)));
  }

  /** Answers with a status and nothing else. */
  answer(status: number): void {
    this.#handlers.onHead(status, new Map());
    this.#handlers.onEnd();
  }

  /** Sends messages in one chunk. */
  send(...messages: readonly Uint8Array[]): void {
    const chunk = Buffer.concat(messages);
    this.#handlers.onData(chunk);
    chunk.fill(0xee);
  }

  end(): void {
    this.#handlers.onEnd();
  }

  /** Announces that the worker leaves. */
  leave(): void {
    this.#handlers.onLeaving?.();
  }

  fail(code: TransportErrorCode, cause?: Error): void {
    const retrySafe = code === "CONNECT_FAILED";
    this.failWith(new TransportError(code, `failed with ${code}`, { cause, retrySafe }));
  }

  failWith(error: TransportError): void {
    this.#handlers.onError(error);
  }
}

/** A message of the deployment. */
export function message(type: number, body: Uint8Array = new Uint8Array(0), flags = 0): Uint8Array {
  const frame = encodeFrame(type, body);
  frame[2] = flags >>> 8;
  frame[3] = flags;
  return frame;
}

/** A report of the invoker. */
export interface Report {
  readonly id: InvocationId;
  readonly token: HandoverToken;
  readonly events: readonly AttemptEvent[];
}

/** The node around an invoker, all of it driven by the test. */
export class FakeNode implements InvokerHost {
  readonly partitionId = 0;
  readonly schema = new FakeSchema();
  readonly streams: FakeStream[] = [];
  readonly reports: Report[] = [];
  /** Who has said that it waits, each time. */
  readonly awaiting: InvocationId[] = [];
  readonly selections: StateSelection[] = [];
  readonly inputs = new Map<InvocationId, AttemptInput>();
  readonly invoker: NodeInvoker;
  state: EagerState | Promise<EagerState> = { entries: [], partial: false };
  /** If set, `readInput` answers with it. */
  nextInput: Promise<AttemptInput> | undefined;
  nowMs = 1_700_000_000_000;
  /** Streams that wait for a connection, as the transport says. */
  streamsQueued = 0;
  hasFreeSlots = false;
  stallsStreams = false;
  #timers: { readonly dueMs: number; readonly run: () => void }[] = [];
  #idCount = 0;
  readonly clock = { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs - 1_000_000 };
  readonly scheduler: InvokerOptions["scheduler"] = {
    after: (delayMs, run) => {
      const timer = { dueMs: this.nowMs + delayMs, run };
      this.#timers.push(timer);
      return { cancel: () => this.#remove(timer) };
    },
  };
  readonly transport: Transport = {
    open: (request, handlers) => {
      const stream = new FakeStream(request, handlers);
      stream.isStalled = this.stallsStreams;
      this.streams.push(stream);
      return stream.side;
    },
    close: () => Promise.resolve(),
    stats: () => ({
      ...NO_STATS,
      streamsQueued: this.streamsQueued,
      hasFreeSlots: this.hasFreeSlots,
    }),
  };

  constructor(options: Partial<InvokerOptions> = {}) {
    const silent = () => undefined;
    const logger: InvokerOptions["logger"] = {
      error: silent,
      warn: silent,
      info: silent,
      debug: silent,
      child: () => logger,
    };
    this.invoker = createInvoker({
      schema: () => this.schema,
      transports: () => this.transport,
      clock: this.clock,
      scheduler: this.scheduler,
      random: { nextBelow: () => 0, nextBytes: (count) => new Uint8Array(count).fill(7) },
      logger,
      clusterName: "test-cluster",
      ...options,
    });
  }

  /** Registers an invocation whose journal is its input, and hands it to the invoker. */
  invoke(target: InvocationTarget = SERVICE, overrides: Partial<AttemptInput> = {}): InvocationId {
    const id = mintInvocationId(target, this.#idCount, new Uint8Array(16).fill(this.#idCount));
    this.#idCount++;
    this.inputs.set(id, {
      target,
      limitKey: undefined,
      idempotencyKey: undefined,
      pinnedDeploymentId: undefined,
      pinnedProtocolVersion: undefined,
      entries: [entryOf(COMMAND_TYPES.input, encodeInput([], Uint8Array.of(1)), this.nowMs)],
      traceParent: undefined,
      createdAtMs: this.nowMs,
      ...overrides,
    });
    this.handOver(id, 1);
    return id;
  }

  /** Hands an invocation to the invoker, for another host if one is named. */
  handOver(id: InvocationId, token: HandoverToken, host: InvokerHost = this): void {
    const { target, long, pinnedDeploymentId } = this.inputs.get(id) as AttemptInput;
    const pinned = long && { pinnedId: pinnedDeploymentId };
    this.invoker.invoke(host, { invocationId: id, token, target, ...pinned });
  }

  /** Appends to the journal that the next attempt reads. */
  append(id: InvocationId, entry: JournalEntry): number {
    const input = this.inputs.get(id) as AttemptInput;
    this.inputs.set(id, { ...input, entries: [...input.entries, entry] });
    return input.entries.length;
  }

  get stream(): FakeStream {
    const stream = this.streams.at(-1);
    if (stream === undefined) throw new Error("no stream was opened");
    return stream;
  }

  /** Events of all reports, in order. */
  get events(): readonly AttemptEvent[] {
    return this.reports.flatMap(({ events }) => events);
  }

  /** Lets time pass, timer by timer. */
  pass(durationMs: number): void {
    const endMs = this.nowMs + durationMs;
    for (;;) {
      const timer = this.#timers.toSorted((a, b) => a.dueMs - b.dueMs)[0];
      if (timer === undefined || timer.dueMs > endMs) break;
      this.#remove(timer);
      this.nowMs = Math.max(this.nowMs, timer.dueMs);
      timer.run();
    }
    this.nowMs = endMs;
  }

  readInput(id: InvocationId): AttemptInput | Promise<AttemptInput> {
    if (this.nextInput !== undefined) return this.nextInput;
    const input = this.inputs.get(id);
    if (input === undefined) throw new Error("unknown invocation");
    return input;
  }

  readState(
    _target: InvocationTarget,
    selection: StateSelection,
  ): EagerState | Promise<EagerState> {
    this.selections.push(selection);
    return this.state;
  }

  report(id: InvocationId, token: HandoverToken, events: readonly AttemptEvent[]): void {
    this.reports.push({ id, token, events });
  }

  async findInTheWay(): Promise<ReadonlySet<InvocationId>> {
    return new Set();
  }

  isLimited(): boolean {
    return false;
  }

  onAwaiting(id: InvocationId): void {
    this.awaiting.push(id);
  }

  #remove(timer: { readonly dueMs: number; readonly run: () => void }): void {
    this.#timers = this.#timers.filter((other) => other !== timer);
  }
}

/** A journal entry. */
export function entryOf(type: number, body: Uint8Array, appendedAtMs: number): JournalEntry {
  return { type, body, appendedAtMs };
}
