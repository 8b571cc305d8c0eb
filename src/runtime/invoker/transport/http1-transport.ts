/**
 * The transport for deployments that speak only HTTP/1.1: one connection per request in progress,
 * kept alive between requests, with chunked bodies in both directions.
 *
 * Both directions may flow concurrently if the peer allows it. Many peers respond only after the
 * request has ended, which is why such deployments usually announce request/response mode.
 */

import {
  Agent,
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request as requestPlain,
} from "node:http";
import { request as requestSecure, Agent as SecureAgent } from "node:https";
import type { Socket } from "node:net";
import { systemScheduler } from "#async/timers";
import type { ScheduledCall } from "#base/clock";
import { errorMessage } from "#base/error-message";
import { proxyAgentOptions } from "#platform/outbound/index";
import { watchForMalformedHead } from "./broken-head.ts";
import type { ConnectionMetrics } from "./connection-metrics.ts";
import { EXPECTATION_FAILED, ExpectContinueSupport } from "./continue-support.ts";
import type { DeploymentTarget } from "./deployment-target.ts";
import { zeroAsInfinity } from "./or-never.ts";
import { tlsOptions } from "./own-http2/socket.ts";
import {
  describeNetworkError,
  type RequestStream,
  type SendGuard,
  type StreamHandlers,
  sendGuarded,
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportStats,
} from "./transport.ts";
import { type TransportOptions, WRITE_HIGH_WATER_BYTES } from "./transport-options.ts";
import { AddressSpread, Route } from "./workers/address-spread.ts";

/**
 * Idle time after which a keep-alive connection is not reused, whatever the settings. HTTP/1.1 has
 * no ping, and Gunicorn closes its own after 2 s, which would fail a request that is on its way.
 */
const KEPT_IDLE_MS_MAX = 1_500;
/** A receipt takes less time than this. */
const CLOSING_MS_MAX = 1000;

/**
 * The most HTTP/1.1 connections to one deployment. Each request needs its own, and more could
 * exhaust the process's file descriptors.
 */
export const HTTP1_CONNECTIONS_MAX = 1024;

function socketsMax(options: TransportOptions): number {
  return Math.min(options.connectionsMax * 16, HTTP1_CONNECTIONS_MAX);
}

export class Http1Transport implements Transport {
  readonly #target: DeploymentTarget;
  readonly #options: TransportOptions;
  readonly #agent: Agent;
  readonly #spread: AddressSpread;
  readonly #streams = new Set<Http1Stream>();
  readonly #continues = new ExpectContinueSupport();
  /** A missing receipt proves nothing about a peer that has never sent one. */
  #givesReceipts = false;
  #isClosed = false;

  constructor(target: DeploymentTarget, options: TransportOptions) {
    this.#target = target;
    this.#options = options;
    const agentOptions = {
      keepAlive: true,
      maxSockets: socketsMax(options),
      maxFreeSockets: options.streamsPerConnectionMax,
      scheduling: "lifo",
      timeout: Math.min(zeroAsInfinity(options.idleCloseMs), KEPT_IDLE_MS_MAX),
      ...proxyAgentOptions(options.proxies.proxyFor(target)),
    } as const;
    this.#agent = target.secure
      ? new SecureAgent({
          ...agentOptions,
          ...tlsOptions(target, options),
          ALPNProtocols: ["http/1.1"],
        })
      : new Agent(agentOptions);
    this.#spread = new AddressSpread(this.#agent, target, options);
  }

  open(request: TransportRequest, handlers: StreamHandlers): RequestStream {
    const stream = new Http1Stream({
      handlers,
      metrics: this.#options.metrics,
      spread: this.#spread,
      onOver: (over) => this.#streams.delete(over),
      sendQueueBytesMax: this.#options.sendQueueBytesMax,
    });
    const refusal = this.#refusal();
    if (refusal !== undefined) {
      this.#options.metrics.streamsFailed.add();
      process.nextTick(() => stream.fail(refusal));
      return stream;
    }
    this.#streams.add(stream);
    try {
      const onReceived = this.#continues.mayExpect(performance.now())
        ? request.onReceived
        : undefined;
      const sent = this.#send(request, stream.route, onReceived !== undefined);
      sent.on("response", (response) => {
        this.#continues.noteResponse(onReceived !== undefined, response, performance.now());
      });
      if (onReceived !== undefined) {
        stream.awaitContinue(sent, onReceived, this.#givesReceipts);
        sent.once("continue", () => {
          this.#givesReceipts = true;
        });
      }
      stream.start(sent, this.#options.connectTimeoutMs, request.whenSendable);
      if (request.takesBrokenHead === true) stream.takeBrokenHead();
    } catch (cause) {
      const message = `Request cannot be sent: ${errorMessage(cause)}`;
      process.nextTick(() => stream.fail(new TransportError("INVALID_REQUEST", message)));
    }
    return stream;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    const error = new TransportError("TRANSPORT_CLOSED", "Transport is closed");
    for (const stream of this.#streams) stream.fail(error);
    this.#agent.destroy();
    return Promise.resolve();
  }

  stats(): TransportStats {
    const sockets = count(this.#agent.sockets);
    const queued = count(this.#agent.requests);
    return {
      connections: sockets + count(this.#agent.freeSockets),
      connecting: 0,
      streamsActive: this.#streams.size - queued,
      streamsQueued: queued,
      connectionsOpenedTotal: 0,
      workers: () => this.#spread.workers(),
    };
  }

  #refusal(): TransportError | undefined {
    if (this.#isClosed) return new TransportError("TRANSPORT_CLOSED", "Transport is closed");
    const streamsMax = socketsMax(this.#options) + this.#options.queuedStreamsMax;
    if (this.#streams.size < streamsMax) return undefined;
    const message = `More than ${streamsMax} requests are open or wait for a connection`;
    return new TransportError("QUEUE_FULL", message, { retrySafe: true });
  }

  #send(request: TransportRequest, route: Route, expectsContinue: boolean): ClientRequest {
    // The body does not wait for 100 Continue, so a peer that ignores the header causes no delay.
    const headers: Record<string, string> = expectsContinue ? { expect: "100-continue" } : {};
    for (const [name, value] of request.staticHeaders ?? []) headers[name] = value;
    for (const [name, value] of request.headers) headers[name] = value;
    const { host, port, secure } = this.#target;
    const way = { agent: this.#agent, host, port, ...this.#spread.begin(route) };
    // Without its own timeout, a request would give a proxy's tunnel only the agent's idle time.
    const timeout = this.#options.connectTimeoutMs;
    const options = { ...way, method: request.method, headers, timeout } as const;
    const maxHeaderSize = this.#options.headerListBytesMax;
    const withPath = { ...options, path: request.path, setDefaultHeaders: true, maxHeaderSize };
    return secure ? requestSecure(withPath) : requestPlain(withPath);
  }
}

function count(lists: NodeJS.ReadOnlyDict<readonly unknown[]>): number {
  return Object.values(lists).reduce((total, list) => total + (list?.length ?? 0), 0);
}

/**
 * One HTTP/1.1 request and its response. It ends at `fail` or at an event of `node:http`, whichever
 * comes first.
 */
class Http1Stream implements RequestStream {
  readonly route = new Route();
  readonly #spread: AddressSpread;
  readonly #handlers: StreamHandlers;
  readonly #metrics: ConnectionMetrics;
  readonly #onOver: (stream: Http1Stream) => void;
  readonly #sendQueueBytesMax: number;
  #request: ClientRequest | undefined;
  #response: IncomingMessage | undefined;
  #connectTimer: ScheduledCall | undefined;
  readonly #openedAtMs = performance.now();
  #startedAtMs: number | undefined;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #awaitsReceipt = false;
  #isConnecting = false;
  /** True while the socket holds the request back. The request's end would uncork it. */
  #isCorked = false;
  #isOver = false;
  #isEnded = false;
  #isPaused = false;

  constructor(options: {
    readonly handlers: StreamHandlers;
    readonly metrics: ConnectionMetrics;
    readonly spread: AddressSpread;
    readonly onOver: (stream: Http1Stream) => void;
    readonly sendQueueBytesMax: number;
  }) {
    this.#handlers = options.handlers;
    this.#metrics = options.metrics;
    this.#spread = options.spread;
    this.#onOver = options.onOver;
    this.#sendQueueBytesMax = options.sendQueueBytesMax;
  }

  get bufferedBytes(): number {
    return this.#request?.writableLength ?? 0;
  }

  start(request: ClientRequest, connectTimeoutMs: number, guard: SendGuard | undefined): void {
    this.#request = request;
    request.setNoDelay(true);
    request.on("response", (response) => this.#onResponse(response));
    request.on("drain", () => {
      if (!this.#isOver) this.#handlers.onDrain?.();
    });
    request.on("error", (cause) => this.#onRequestError(cause));
    request.on("close", () => {
      // A complete response may still be paused when its connection closes. That is no failure: it
      // ends when it has been read.
      if (this.#response?.complete !== true) this.fail(lost(undefined));
    });
    request.on("socket", (socket) => {
      socket.cork();
      this.#isCorked = true;
      const uncork = () => this.#uncork(socket);
      if (!socket.connecting) {
        this.#measureStart(socket);
        sendGuarded(guard, uncork);
        return;
      }
      this.#watchConnection(socket);
      this.#connectTimer = systemScheduler.after(connectTimeoutMs, () => {
        const message = `No connection to the deployment in ${connectTimeoutMs} ms`;
        this.fail(new TransportError("CONNECT_TIMEOUT", message, { retrySafe: true }));
      });
      const connected = "encrypted" in socket ? "secureConnect" : "connect";
      this.#isConnecting = true;
      socket.once(connected, () => {
        this.#isConnecting = false;
        this.#connectTimer?.cancel();
        sendGuarded(guard, uncork);
      });
    });
    if (request.method === "POST") request.flushHeaders();
  }

  #uncork(socket: Socket): void {
    if (this.#isOver) return;
    this.#isCorked = false;
    this.#sentAtMs = performance.now();
    socket.uncork();
    if (this.#isEnded) this.#request?.end();
  }

  /**
   * Calls `onReceived` on 100 Continue, and turns a 417 into a retryable error. Call it before
   * `start`, so that the caller never sees the 417.
   */
  awaitContinue(request: ClientRequest, onReceived: () => void, isUsual: boolean): void {
    this.#awaitsReceipt = isUsual;
    request.once("continue", () => {
      this.#awaitsReceipt = false;
      if (!this.#isOver) onReceived();
    });
    request.on("response", ({ statusCode }) => {
      if (statusCode !== EXPECTATION_FAILED) return;
      const message = "The deployment refuses the header Expect";
      this.fail(new TransportError("STREAM_REFUSED", message, { retrySafe: true }));
    });
  }

  takeBrokenHead(): void {
    if (this.#request === undefined) return;
    watchForMalformedHead(this.#request, ({ status, headers }) => {
      if (!this.#isOver) this.#handlers.onHead(status, headers);
    });
  }

  #measureStart(socket: Socket): void {
    this.#spread.onSocket(this.route, socket);
    this.#startedAtMs = performance.now();
    this.#metrics.streamsOpened.add();
    this.#metrics.acquireDuration.observe((this.#startedAtMs - this.#openedAtMs) / 1_000);
    // Report full utilization, since an HTTP/1.1 connection carries one request at a time.
    this.#metrics.utilization.observe(1);
  }

  /**
   * Counts a new connection in the metrics when it opens and when it closes, which may be after
   * this request.
   */
  #watchConnection(socket: Socket): void {
    const { connectionsOpened, connectionsClosed, connectionsFailed } = this.#metrics;
    let isOpen = false;
    socket.once("connect", () => {
      isOpen = true;
      connectionsOpened.add();
      this.#measureStart(socket);
    });
    socket.once("close", () => (isOpen ? connectionsClosed : connectionsFailed).add());
  }

  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    const request = this.#request;
    if (this.#isOver || this.#isEnded || request === undefined) return true;
    const chunks = data instanceof Uint8Array ? [data] : data;
    let isFlowing = true;
    request.cork();
    for (const chunk of chunks) isFlowing = request.write(chunk);
    request.uncork();
    if (request.writableLength > this.#sendQueueBytesMax) {
      const message = `Request body waits with more than ${this.#sendQueueBytesMax} bytes`;
      process.nextTick(() => this.fail(new TransportError("SEND_QUEUE_FULL", message)));
    }
    // Signal backpressure only above our own high-water mark, which is higher than Node's.
    return isFlowing || request.writableLength <= WRITE_HIGH_WATER_BYTES;
  }

  end(): void {
    if (this.#isOver || this.#isEnded) return;
    this.#isEnded = true;
    if (!this.#isCorked) this.#request?.end();
  }

  reset(): void {
    this.#finish();
    this.#request?.destroy();
  }

  pauseReading(): void {
    this.#isPaused = true;
    this.#response?.pause();
  }

  resumeReading(): void {
    this.#isPaused = false;
    this.#response?.resume();
  }

  noteOutcome(failure: string | undefined): void {
    this.#spread.noteOutcome(this.route, failure);
  }

  /** Ends the stream with an error, unless it is over. */
  fail(error: TransportError): void {
    if (!this.#finish()) return;
    if (error.code === "CONNECT_FAILED" || error.code === "CONNECT_TIMEOUT")
      this.#spread.noteUnreachable(this.route, error.message);
    this.#request?.destroy();
    this.#handlers.onError(error);
  }

  #finish(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    if (this.#startedAtMs === undefined) {
      this.#metrics.streamsFailed.add();
    } else {
      this.#metrics.streamsClosed.add();
      this.#metrics.streamDuration.observe((performance.now() - this.#startedAtMs) / 1_000);
    }
    this.#connectTimer?.cancel();
    this.route.end();
    this.#onOver(this);
    return true;
  }

  #onResponse(response: IncomingMessage): void {
    // This answers no request, as the 408 with which some proxies close an idle connection.
    if (this.#isCorked) this.fail(lost(undefined, true));
    if (this.#isOver) {
      response.destroy();
      return;
    }
    this.#response = response;
    this.#handlers.onHead(response.statusCode ?? 0, flatten(response.headers));
    if (this.#isOver) return;
    response.on("data", (chunk: Buffer) => {
      if (!this.#isOver) this.#handlers.onData(chunk);
    });
    response.on("end", () => this.#onEnd());
    response.on("error", (cause) => this.fail(lost(cause)));
    response.on("aborted", () => this.fail(lost(undefined)));
    if (this.#isPaused) response.pause();
  }

  #onEnd(): void {
    if (this.#response?.complete === false) {
      this.fail(lost(undefined));
      return;
    }
    if (!this.#finish()) return;
    this.#handlers.onEnd();
    // If the response ended before the request, destroy the connection, since it cannot be reused.
    if (!this.#isEnded) this.#request?.destroy();
  }

  /**
   * Whether the request has met a reused connection that was closing, and can be sent again. Only a
   * missing receipt shows that no handler has run, since a worker that crashes closes it too.
   */
  #metClosingConnection(): boolean {
    const isHarmless = this.#awaitsReceipt || this.#request?.method === "GET";
    const isUnanswered = this.#response === undefined && isHarmless;
    return isUnanswered && performance.now() - this.#sentAtMs < CLOSING_MS_MAX;
  }

  #onRequestError(cause: Error): void {
    if (cause instanceof TransportError) {
      this.fail(cause);
      return;
    }
    // A peer takes the connection of a held request for idle, and may close it.
    const isHeld = this.#isCorked && !this.#isConnecting;
    if (isHeld || this.#request?.reusedSocket === true || this.#response !== undefined) {
      this.fail(lost(cause, isHeld || this.#metClosingConnection()));
      return;
    }
    const code = "code" in cause ? cause.code : undefined;
    // The agent hands over no socket until a proxy's tunnel is open.
    const isUnsent = this.#sentAtMs === Number.NEGATIVE_INFINITY;
    if (!isUnsent && (code === "ECONNRESET" || code === "EPIPE")) {
      this.fail(lost(cause));
      return;
    }
    const message =
      `Connection to the deployment could not be opened: ` + `${describeNetworkError(cause)}`;
    this.fail(new TransportError("CONNECT_FAILED", message, { cause, retrySafe: isUnsent }));
  }
}

function lost(cause: Error | undefined, retrySafe = false): TransportError {
  const detail = cause === undefined ? "peer closed it" : describeNetworkError(cause);
  const message = `Connection to the deployment was lost: ${detail}`;
  return new TransportError("CONNECTION_LOST", message, { cause, retrySafe });
}

function flatten(headers: IncomingHttpHeaders): Map<string, string> {
  const flat = new Map<string, string>();
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) flat.set(name, Array.isArray(value) ? value.join(", ") : value);
  }
  return flat;
}
