/**
 * A fallback transport on Node's HTTP/2 client. It has the interface of `OwnHttp2Transport`, at
 * about ten times the CPU per stream, and leaves windows and framing to Node.
 */

import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  type ClientSessionOptions,
  connect,
  constants,
  type IncomingHttpHeaders,
} from "node:http2";
import { backgroundScheduler, systemScheduler } from "#async/timers";
import type { ScheduledCall } from "#base/clock";
import { errorMessage } from "#base/error-message";
import { TIMER_DELAY_MS_MAX } from "#base/long-timer";
import { http2ErrorName } from "#http2/protocol";
import type { DeploymentTarget } from "./deployment-target.ts";
import { zeroAsInfinity } from "./or-never.ts";
import { openPlainViaProxy, openTls, tlsOptions } from "./own-http2/socket.ts";
import { connectTimeoutError, PingDeadline } from "./ping-deadline.ts";
import { abandonedConnectionError, RequestLimit } from "./request-limit.ts";
import {
  type RequestStream,
  type ResponseHeaders,
  type StreamHandlers,
  sendGuarded,
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportStats,
} from "./transport.ts";
import { type TransportOptions, WRITE_HIGH_WATER_BYTES } from "./transport-options.ts";
import { ConnectionSpread, chooseConnection, Link } from "./workers/connection-spread.ts";
import type { Worker } from "./workers/worker.ts";

/** After a failure to add a connection, no other is opened for this long. */
const RECONNECT_PAUSE_MS = 1_000;
const LINGER_MS = 1_000;

interface Session {
  readonly client: ClientHttp2Session;
  readonly requests: Map<NodeHttp2Stream, TransportRequest>;
  readonly link: Link;
  streamsActive: number;
  streamsOpened: number;
  /** True once the peer has sent a GOAWAY that promises to finish the open streams. */
  hasGoneAway: boolean;
  connectError: TransportError | undefined;
}

export class NodeHttp2Transport implements Transport {
  readonly #target: DeploymentTarget;
  readonly #options: TransportOptions;
  readonly #requestLimit = new RequestLimit();
  readonly #spread: ConnectionSpread;
  #burstTimer: ScheduledCall | undefined;
  #connectPause: ScheduledCall | undefined;
  #sessions: Session[] = [];
  readonly #streams = new Set<NodeHttp2Stream>();
  #queue: { readonly request: TransportRequest; readonly stream: NodeHttp2Stream }[] = [];
  #isClosed = false;
  #connectionsOpened = 0;

  constructor(target: DeploymentTarget, options: TransportOptions) {
    this.#target = target;
    this.#options = options;
    this.#spread = new ConnectionSpread(target, options);
  }

  open(request: TransportRequest, handlers: StreamHandlers): RequestStream {
    const stream = new NodeHttp2Stream({
      handlers,
      sendQueueBytesMax: this.#options.sendQueueBytesMax,
    });
    const refusal = this.#refusal();
    if (refusal !== undefined) {
      process.nextTick(() => stream.fail(refusal));
      return stream;
    }
    this.#queue.push({ request, stream });
    this.#dispatch();
    return stream;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#burstTimer?.cancel();
    this.#connectPause?.cancel();
    const error = new TransportError("TRANSPORT_CLOSED", "Transport is closed");
    for (const { stream } of this.#queue) stream.fail(error);
    this.#queue = [];
    for (const stream of this.#streams) stream.fail(error);
    const closing = this.#sessions.map(({ client }) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      client.once("close", resolve);
      if (client.closed) resolve();
      client.destroy();
      return promise;
    });
    await Promise.all(closing);
  }

  stats(): TransportStats {
    const connecting = this.#sessions.filter(isConnecting).length;
    return {
      connections: this.#sessions.length - connecting,
      connecting,
      streamsActive: this.#streams.size,
      streamsQueued: this.#queue.length,
      connectionsOpenedTotal: this.#connectionsOpened,
      workers: () => this.#spread.workers(),
    };
  }

  #refusal(): TransportError | undefined {
    if (this.#isClosed) return new TransportError("TRANSPORT_CLOSED", "Transport is closed");
    if (this.#queue.length < this.#options.queuedStreamsMax) return undefined;
    const message = `More than ${this.#options.queuedStreamsMax} streams wait for a connection`;
    return new TransportError("QUEUE_FULL", message, { retrySafe: true });
  }

  #dispatch(): void {
    this.#queue = this.#queue.filter(({ stream }) => !stream.isOver);
    while (this.#queue.length > 0) {
      const session = this.#nextSession();
      if (session === undefined) break;
      const next = this.#queue.shift();
      if (next !== undefined) this.#start(session, next.request, next.stream);
    }
    if (this.#connectPause !== undefined && this.#usableCount > 0) return;
    const connecting = this.#sessions.filter(isConnecting).length;
    let expected = connecting * this.#options.streamsPerConnectionMax;
    while (expected < this.#queue.length && this.#usableCount < this.#options.connectionsMax) {
      this.#connect();
      expected += this.#options.streamsPerConnectionMax;
    }
  }

  /** Counts the sessions that take streams, or may soon. */
  get #usableCount(): number {
    return this.#sessions.filter((each) => isConnecting(each) || each.link.state === "ready")
      .length;
  }

  #nextSession(): Session | undefined {
    const nowMs = performance.now();
    const ready = () => this.#sessions.filter(({ link }) => link.state === "ready");
    const calls = ready().reduce((sum, each) => sum + each.streamsActive, this.#queue.length);
    for (let missing = this.#spread.tend(calls, nowMs); missing > 0; missing--)
      if (this.#usableCount < this.#options.connectionsMax) this.#connect();
    const free = ready().filter((each) => each.streamsActive < this.#slotsOf(each));
    const chosen = chooseConnection(free, nowMs);
    const waitMs = chosen === undefined ? 0 : this.#spread.burstWaitMs(chosen.link, calls, nowMs);
    if (waitMs === 0) return chosen;
    this.#burstTimer?.cancel();
    this.#burstTimer = systemScheduler.after(Math.ceil(waitMs), () => this.#dispatch());
    return undefined;
  }

  #slotsOf({ client }: Session): number {
    const peerMax = client.remoteSettings.maxConcurrentStreams ?? Number.MAX_SAFE_INTEGER;
    return Math.min(this.#options.streamsPerConnectionMax, peerMax);
  }

  #start(session: Session, request: TransportRequest, stream: NodeHttp2Stream): void {
    const headers: Record<string, string> = {
      ":method": request.method,
      ":path": request.path,
      ":scheme": this.#target.secure ? "https" : "http",
      ":authority": this.#target.authority,
    };
    for (const [name, value] of request.staticHeaders ?? []) headers[name] = value;
    for (const [name, value] of request.headers) headers[name] = value;
    let inner: ClientHttp2Stream;
    try {
      inner = session.client.request(headers, { endStream: false });
    } catch (cause) {
      const message = `Request cannot be sent: ${errorMessage(cause)}`;
      process.nextTick(() => stream.fail(new TransportError("INVALID_REQUEST", message)));
      return;
    }
    const { metrics } = this.#options;
    const startedAtMs = performance.now();
    session.streamsActive += 1;
    session.streamsOpened += 1;
    const { link } = session;
    stream.worker = link.begin();
    if (session.streamsOpened >= this.#requestLimit.requestsMax) link.retire();
    inner.once("response", (head) => {
      this.#requestLimit.noteServer(head["server"]?.toString());
      stream.worker = stream.worker?.passTo(this.#spread.identify(link, toHeaders(head)));
    });
    metrics.streamsOpened.add();
    metrics.acquireDuration.observe((startedAtMs - stream.openedAtMs) / 1_000);
    metrics.utilization.observe(session.streamsActive / this.#slotsOf(session));
    this.#streams.add(stream);
    session.requests.set(stream, request);
    inner.once("close", () => {
      session.streamsActive -= 1;
      stream.worker?.end();
      metrics.streamsClosed.add();
      metrics.streamDuration.observe((performance.now() - startedAtMs) / 1_000);
      this.#streams.delete(stream);
      session.requests.delete(stream);
      // ENHANCE_YOUR_CALM means that the peer's memory for this connection is exhausted. Drain the
      // connection, since later streams would get the same error (see `OwnHttp2Transport`).
      if (inner.rstCode === constants.NGHTTP2_ENHANCE_YOUR_CALM || link.state !== "ready")
        link.retire();
      this.#dispatch();
    });
    stream.attach(inner, () =>
      session.hasGoneAway && this.#requestLimit.isHypercorn
        ? abandonedConnectionError(session.streamsOpened)
        : undefined,
    );
    sendGuarded(request.whenSendable, () => stream.sendBody(inner));
  }

  #connect(): void {
    this.#connectionsOpened += 1;
    const { secure, authority } = this.#target;
    const options = this.#options;
    const link = new Link(() => {
      link.noteRetired();
      if (session.streamsActive === 0) client.close();
    });
    const client = connect(`${secure ? "https" : "http"}://${authority}`, {
      ...this.#spread.add(link),
      ...this.#wayThroughProxy(),
      ...tlsOptions(this.#target, options),
      settings: { enablePush: false, initialWindowSize: options.streamWindowBytes },
      // The invoker bounds unsent bytes itself. Beyond this many megabytes, Node resets its own
      // streams, which would look like refusals of the peer.
      maxSessionMemory: 2 ** 16,
    });
    const session: Session = {
      client,
      requests: new Map(),
      link,
      streamsActive: 0,
      streamsOpened: 0,
      hasGoneAway: false,
      connectError: undefined,
    };
    this.#sessions.push(session);
    const timer = systemScheduler.after(options.connectTimeoutMs, () => {
      session.connectError = connectTimeoutError(client.socket, options.connectTimeoutMs);
      client.destroy();
    });
    client.once("connect", (_, socket) => {
      // After its own end, Node waits for the peer's, which a lost machine never sends.
      socket.once("finish", () => backgroundScheduler.after(LINGER_MS, () => socket.destroy()));
    });
    client.once("remoteSettings", () => {
      timer.cancel();
      this.#spread.onReady(link, client.socket.remoteAddress);
      options.metrics.connectionsOpened.add();
      client.setLocalWindowSize(options.connectionWindowBytes);
      this.#watch(session);
      this.#dispatch();
    });
    client.on("goaway", (http2Code) => {
      for (const stream of this.#streams) stream.receiveGoaway(client);
      session.hasGoneAway ||= http2Code === constants.NGHTTP2_NO_ERROR;
      if (!isConnecting(session)) link.state = "leaving";
    });
    client.on("error", (cause: Error) => {
      const message = `Connection to the deployment failed: ${cause.message}`;
      session.connectError ??=
        cause instanceof TransportError
          ? cause
          : new TransportError("CONNECT_FAILED", message, { cause, retrySafe: true });
    });
    client.once("close", () => {
      timer.cancel();
      const { connectionsClosed, connectionsFailed } = options.metrics;
      (isConnecting(session) ? connectionsFailed : connectionsClosed).add();
      link.failure = session.connectError?.message;
      this.#spread.onClosed(link);
      this.#onSessionClosed(session);
    });
  }

  #wayThroughProxy(): Pick<ClientSessionOptions, "createConnection"> {
    const proxy = this.#options.proxies.proxyFor(this.#target);
    if (proxy === undefined) return {};
    return {
      createConnection: () =>
        this.#target.secure
          ? openTls(this.#target, this.#options, { ALPNProtocols: ["h2"] })
          : openPlainViaProxy(this.#target, proxy),
    };
  }

  /** Sends pings and closes the session when it is idle. A setting of zero disables either. */
  #watch(session: Session): void {
    const { client } = session;
    const idleCloseMs = zeroAsInfinity(this.#options.idleCloseMs);
    const { pingPauseMs } = this.#options;
    const keepAliveIntervalMs = Math.max(
      zeroAsInfinity(this.#options.keepAliveIntervalMs),
      pingPauseMs,
    );
    client.setTimeout(Math.min(idleCloseMs, TIMER_DELAY_MS_MAX));
    client.on("timeout", () => {
      if (session.streamsActive === 0 && idleCloseMs <= TIMER_DELAY_MS_MAX) session.link.retire();
    });
    const deadline = new PingDeadline({
      timeoutMs: this.#options.keepAliveTimeoutMs,
      nowMs: () => performance.now(),
      socket: () => client.socket,
      ...this.#spread.routes,
      onMissed: (error, isBlocked) => {
        this.#spread.leave(session.link);
        const open = [...session.requests].filter(([stream]) => !stream.isOver);
        const lost = open.filter(([, { isPatient }]) => !isBlocked && !isPatient);
        for (const [stream] of lost) stream.fail(error);
        if (lost.length === open.length) client.destroy();
      },
    });
    let next: ScheduledCall;
    let isPinging = false;
    const ping = (): void => {
      next = backgroundScheduler.after(keepAliveIntervalMs, ping);
      if (session.streamsActive === 0 || isPinging) return;
      isPinging = true;
      deadline.start();
      client.ping(() => {
        isPinging = false;
        deadline.stop();
      });
    };
    next = backgroundScheduler.after(keepAliveIntervalMs, ping);
    client.once("close", () => {
      next.cancel();
      deadline.stop();
    });
  }

  #onSessionClosed(session: Session): void {
    this.#sessions = this.#sessions.filter((each) => each !== session);
    if (this.#isClosed) return;
    if (!isConnecting(session) || this.#usableCount > 0) {
      if (isConnecting(session)) this.#pauseConnecting();
      this.#dispatch();
      return;
    }
    const error =
      session.connectError ??
      new TransportError("CONNECT_FAILED", "Connection was closed", { retrySafe: true });
    if (this.#queue.length > 0 && this.#spread.takeAnotherTry(error)) {
      this.#connect();
      return;
    }
    const queue = this.#queue;
    this.#queue = [];
    for (const { stream } of queue) stream.fail(error);
  }

  #pauseConnecting(): void {
    this.#connectPause ??= systemScheduler.after(RECONNECT_PAUSE_MS, () => {
      this.#connectPause = undefined;
      this.#dispatch();
    });
  }
}

function isConnecting({ link }: Session): boolean {
  return link.state === "connecting";
}

/** One request. It buffers calls that are made before it has a session. */
class NodeHttp2Stream implements RequestStream {
  readonly #handlers: StreamHandlers;
  readonly #sendQueueBytesMax: number;
  #inner: ClientHttp2Stream | undefined;
  /** This is the same stream, once the body may be written to it. */
  #body: ClientHttp2Stream | undefined;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #isEnded = false;
  #isPaused = false;
  #needsDrain = false;
  #hasHead = false;
  readonly openedAtMs = performance.now();
  isOver = false;
  worker: Worker | undefined;

  constructor(options: {
    readonly handlers: StreamHandlers;
    readonly sendQueueBytesMax: number;
  }) {
    this.#handlers = options.handlers;
    this.#sendQueueBytesMax = options.sendQueueBytesMax;
  }

  get bufferedBytes(): number {
    return this.#waitingBytes + (this.#inner?.writableLength ?? 0);
  }

  /** `explainLoss` may know why the stream has ended without a complete response. */
  attach(inner: ClientHttp2Stream, explainLoss: () => TransportError | undefined): void {
    this.#inner = inner;
    inner.on("response", (headers) => this.#onHead(headers));
    inner.on("trailers", (headers) => {
      if (!this.isOver) this.#handlers.onTrailers?.(toHeaders(headers));
    });
    inner.on("data", (chunk: Buffer) => {
      if (!this.isOver) this.#handlers.onData(chunk);
    });
    inner.on("end", () => this.#onEnd(inner));
    inner.on("drain", () => this.#onDrain());
    const onLost = (cause?: Error): void => {
      if (this.isOver) return;
      const error = toError(inner, this.#hasHead, cause);
      this.fail(error.retrySafe ? error : (explainLoss() ?? error));
    };
    inner.on("error", onLost);
    inner.on("close", () => onLost());
    if (this.#isPaused) inner.pause();
  }

  sendBody(inner: ClientHttp2Stream): void {
    if (this.isOver) return;
    this.#body = inner;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    for (const chunk of waiting) inner.write(chunk);
    if (this.#isEnded) inner.end();
    if (waiting.length > 0 && !inner.writableNeedDrain) this.#onDrain();
  }

  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    if (this.isOver || this.#isEnded) return true;
    const chunks = data instanceof Uint8Array ? [data] : data;
    for (const chunk of chunks) {
      if (this.#body !== undefined) this.#body.write(chunk);
      else {
        this.#waiting.push(chunk);
        this.#waitingBytes += chunk.length;
      }
    }
    if (this.bufferedBytes > this.#sendQueueBytesMax) {
      const message = `Request body waits with more than ${this.#sendQueueBytesMax} bytes`;
      process.nextTick(() => this.fail(new TransportError("SEND_QUEUE_FULL", message)));
    }
    if (this.bufferedBytes <= WRITE_HIGH_WATER_BYTES) return true;
    this.#needsDrain = true;
    return false;
  }

  end(): void {
    if (this.isOver || this.#isEnded) return;
    this.#isEnded = true;
    this.#body?.end();
  }

  reset(): void {
    this.isOver = true;
    this.#waiting = [];
    this.#inner?.close(constants.NGHTTP2_CANCEL);
  }

  pauseReading(): void {
    this.#isPaused = true;
    this.#inner?.pause();
  }

  resumeReading(): void {
    this.#isPaused = false;
    this.#inner?.resume();
  }

  noteOutcome(failure: string | undefined): void {
    this.worker?.noteOutcome(failure);
  }

  fail(error: TransportError): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#waiting = [];
    this.#inner?.close(constants.NGHTTP2_CANCEL);
    this.#handlers.onError(error);
  }

  receiveGoaway(client: ClientHttp2Session): void {
    if (!this.isOver && this.#inner?.session === client) this.#handlers.onLeaving?.();
  }

  #onHead(headers: IncomingHttpHeaders & { readonly ":status"?: number | undefined }): void {
    if (this.isOver) return;
    this.#hasHead = true;
    this.#handlers.onHead(headers[":status"] ?? 0, toHeaders(headers));
  }

  #onEnd(inner: ClientHttp2Stream): void {
    // Node also emits "end" after a reset. Ignore it then, since "close" follows with the reason.
    if (this.isOver || inner.rstCode !== constants.NGHTTP2_NO_ERROR || inner.aborted) return;
    this.isOver = true;
    this.#handlers.onEnd();
    if (!inner.writableEnded) inner.end();
  }

  #onDrain(): void {
    if (this.isOver || !this.#needsDrain) return;
    this.#needsDrain = false;
    this.#handlers.onDrain?.();
  }
}

function toError(
  inner: ClientHttp2Stream,
  hasHead: boolean,
  cause: Error | undefined,
): TransportError {
  const http2Code = inner.rstCode ?? constants.NGHTTP2_NO_ERROR;
  if (
    http2Code === constants.NGHTTP2_REFUSED_STREAM ||
    (http2Code === constants.NGHTTP2_ENHANCE_YOUR_CALM && !hasHead)
  ) {
    const options = { http2Code, retrySafe: true };
    const message = `Peer refused the stream with ${http2ErrorName(http2Code)}`;
    return new TransportError("STREAM_REFUSED", message, options);
  }
  if (http2Code !== constants.NGHTTP2_NO_ERROR) {
    const message = `Peer reset the stream with ${http2ErrorName(http2Code)}`;
    return new TransportError("STREAM_RESET", message, { http2Code });
  }
  const detail = cause === undefined ? "peer closed it" : cause.message;
  const message = `Connection to the deployment was lost: ${detail}`;
  return new TransportError("CONNECTION_LOST", message, { cause });
}

function toHeaders(fields: IncomingHttpHeaders): ResponseHeaders {
  const headers = new Map<string, string>();
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined || name.startsWith(":")) continue;
    headers.set(name, Array.isArray(value) ? value.join(", ") : String(value));
  }
  return headers;
}
