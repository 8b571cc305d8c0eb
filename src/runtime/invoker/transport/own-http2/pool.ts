/**
 * The HTTP/2 transport to one deployment: a pool of connections, and the streams that wait for one.
 *
 * While no connection is usable, streams queue in order of arrival.
 */

import { systemScheduler } from "#async/timers";
import type { ScheduledCall } from "#base/clock";
import type { WatchedQueue } from "#base/watched-queue";
import { InvalidHeadError } from "#http2/header-block-writer";
import type { DeploymentTarget } from "../deployment-target.ts";
import { RequestLimit } from "../request-limit.ts";
import {
  type RequestStream,
  type StreamHandlers,
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportStats,
} from "../transport.ts";
import type { TransportOptions } from "../transport-options.ts";
import { ConnectionSpread } from "../workers/connection-spread.ts";
import { Http2Connection } from "./connection.ts";
import type { ConnectionOwner } from "./connection-owner.ts";
import { ConnectionPicker } from "./connection-picker.ts";
import { HpackEncoder } from "./hpack-encoder.ts";
import type { ResponseHead } from "./response-head.ts";
import { openSocket } from "./socket.ts";
import { Http2Stream, type StreamQueue } from "./stream.ts";

/**
 * The pool opens one connection to a peer with a long round trip for each this many flow-control
 * windows of queued request data.
 */
const PEER_WINDOWS_PER_CONNECTION = 2;
/** After a failure to add a connection, no other is opened for this long. */
const RECONNECT_PAUSE_MS = 1000;
/** If streams wait this long for a connection, its worker may be frozen, and others are tried. */
const HEDGE_AFTER_MS = 1000;
const HEDGE_CONNECTIONS = 3;
/** A choice looks at every connection, so a long queue shares one for each such part of it. */
const CHOICES_PER_QUEUE = 256;
/** A request that asks a worker for its name is reset after this time. */
const NAME_TIMEOUT_MS = 5_000;

/** Our own HTTP/2 client over TCP (prior knowledge) or TLS (ALPN must answer h2). */
export class OwnHttp2Transport implements Transport, ConnectionOwner, StreamQueue, WatchedQueue {
  readonly requestLimit = new RequestLimit();
  readonly #target: DeploymentTarget;
  readonly #options: TransportOptions;
  readonly #encoder: HpackEncoder;
  readonly #nowMs: () => number;
  readonly #spread: ConnectionSpread;
  readonly #picker: ConnectionPicker;
  /** The usable connections, oldest first. */
  #connections: Http2Connection[] = [];
  #closing = new Set<Http2Connection>();
  #queue: Http2Stream[] = [];
  #queueHead = 0;
  #queuedCount = 0;
  /**
   * Stream slots of the latest connection, used to estimate how many more connections are needed.
   */
  #slotsExpected: number;
  /** Set while connecting is paused, since the latest attempt to connect failed. */
  #connectPause: ScheduledCall | undefined;
  /** The timer of the hedge, and then "sent" until a connection is ready or the streams fail. */
  #hedge: ScheduledCall | "sent" | undefined;
  #nextDispatch: Promise<void> | undefined;
  #serial = 0;
  #isClosed = false;

  constructor(target: DeploymentTarget, options: TransportOptions) {
    this.#target = target;
    this.#options = options;
    this.#spread = new ConnectionSpread(target, options);
    this.#picker = new ConnectionPicker(this.#spread, options.connectionsMax, () => this.wake());
    this.#slotsExpected = options.streamsPerConnectionMax;
    this.#nowMs = () => performance.now();
    this.#encoder = new HpackEncoder({
      scheme: target.secure ? "https" : "http",
      authority: target.authority,
    });
  }

  open(request: TransportRequest, handlers: StreamHandlers): RequestStream {
    const stream = this.#createStream(request, handlers);
    if (this.#isClosed) {
      this.#failLater(stream, new TransportError("TRANSPORT_CLOSED", "Transport is closed"));
      return stream;
    }
    const connection = this.#queuedCount === 0 ? this.#nextConnection() : undefined;
    if (connection !== undefined) this.#start(connection, stream);
    else this.#enqueue(stream);
    return stream;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#endConnectPause();
    this.#picker.stop();
    const error = new TransportError("TRANSPORT_CLOSED", "Transport is closed");
    this.#failQueued(error);
    for (const connection of [...this.#connections, ...this.#closing]) {
      this.#closing.add(connection);
      connection.close(error);
    }
    await Promise.all([...this.#closing].map((connection) => connection.closed()));
  }

  stats(): TransportStats {
    const connections = [...this.#connections, ...this.#closing];
    const connecting = connections.filter((connection) => connection.isConnecting).length;
    return {
      connections: connections.length - connecting,
      connecting,
      streamsActive: connections.reduce((sum, { streamsActive }) => sum + streamsActive, 0),
      streamsQueued: this.#queuedCount,
      hasFreeSlots: this.#connections.some(({ freeSlots }) => freeSlots > 0),
      connectionsOpenedTotal: this.#serial,
      queue: this,
      workers: () => this.#spread.workers(),
    };
  }

  get hasLostWakeUp(): boolean {
    if (this.#queuedCount === 0 || this.#connectPause !== undefined || this.#picker.isWaiting)
      return false;
    const connections = this.#connections;
    if (this.#isConnecting) return false;
    const mayConnect = connections.length < this.#options.connectionsMax;
    return mayConnect || connections.some(({ freeSlots }) => freeSlots > 0);
  }

  wake(): void {
    this.#dispatch();
  }

  onQueuedReset(stream: Http2Stream): void {
    // The reset stream stays in the queue's array and is skipped later. It no longer counts against
    // the queue's limit.
    if (stream.queued) this.#queuedCount -= 1;
    stream.queued = false;
  }

  onReady(connection: Http2Connection, remoteAddress: string | undefined): void {
    this.#spread.onReady(connection.link, remoteAddress);
    this.#options.metrics.connectionsOpened.add();
    this.#slotsExpected = connection.slots;
    this.#endHedge();
    this.#endConnectPause();
    if (connection.freeSlots > 0 && this.#spread.hasFailingName()) this.#askName(connection);
    this.#dispatch();
  }

  onResponse({ link }: Http2Connection, stream: Http2Stream, { headers }: ResponseHead): void {
    const worker = this.#spread.identify(link, headers);
    stream.worker = stream.worker?.passTo(worker);
  }

  onStreamClosed(stream: Http2Stream): void {
    const { metrics } = this.#options;
    const durationMs = this.#nowMs() - stream.startedAtMs;
    stream.worker?.end();
    metrics.streamsClosed.add();
    metrics.streamDuration.observe(durationMs / 1_000);
    this.#picker.batches.noteDuration(durationMs);
  }

  onSlotsChanged(): void {
    if (this.#queuedCount === 0) return;
    if (this.#picker.isWaiting) this.#dispatchSoon();
    else this.#dispatch();
  }

  /** A dispatch looks at all connections, so the events during the wait for a ping share one. */
  #dispatchSoon(): void {
    this.#nextDispatch ??= Promise.resolve().then(() => {
      this.#nextDispatch = undefined;
      this.#dispatch();
    });
  }

  onDraining(connection: Http2Connection): void {
    this.#connections = this.#connections.filter((each) => each !== connection);
    this.#closing.add(connection);
    // If the draining connection never had a stream, it closes immediately, and `onClosed` takes
    // care of the queued streams.
    if (this.#queuedCount > 0 && connection.streamsOpened > 0) this.#connectIfNeeded();
  }

  onClosed(connection: Http2Connection, error: TransportError | undefined): void {
    this.#connections = this.#connections.filter((each) => each !== connection);
    this.#closing.delete(connection);
    this.#spread.onClosed(connection.link);
    this.#picker.batches.forget(connection);
    if (this.#connections.length === 0) this.#encoder.forgetHeads();
    const { connectionsClosed, connectionsFailed } = this.#options.metrics;
    (error === undefined ? connectionsClosed : connectionsFailed).add();
    // The end of this connection may have shown a limit, which others have reached too.
    for (const { streamsOpened, link } of this.#connections)
      if (streamsOpened >= this.requestLimit.requestsMax) link.retire();
    if (this.#queuedCount === 0 || this.#isClosed) return;
    const isUseless = connection.streamsOpened === 0 && connection.link.state !== "retired";
    if (error === undefined && isUseless) this.#onUseless();
    else if (error === undefined) this.#connectIfNeeded();
    else if (this.#hasOthersToTry(error)) this.#pauseConnecting();
    else if (this.#spread.takeAnotherTry(error)) this.#connect();
    else this.#failQueued(error);
  }

  /** Avoids reconnecting endlessly to a peer that accepts connections but no streams. */
  #onUseless(): void {
    if (this.#hasOthersToTry()) {
      this.#pauseConnecting();
      return;
    }
    const message = "Deployment closes connections before it takes a request";
    this.#failQueued(new TransportError("GOAWAY", message, { retrySafe: true }));
  }

  /** True if some connection has no overdue ping, and so may still take streams. */
  #hasOthersToTry(error?: TransportError): boolean {
    const nowMs = this.#nowMs();
    // Connections that open at different times must not keep the streams waiting in turns.
    const isSilent = error?.code === "CONNECT_TIMEOUT" && this.#hedge === "sent";
    return this.#connections.some(
      ({ path, isConnecting }) => !(isSilent && isConnecting) && !path.isOverdue(nowMs),
    );
  }

  /** Pauses connecting and then tries again, so that one failure does not strand queued streams. */
  #pauseConnecting(): void {
    this.#connectPause ??= systemScheduler.after(RECONNECT_PAUSE_MS, () => {
      this.#connectPause = undefined;
      if (this.#queuedCount > 0) this.#connectIfNeeded();
    });
    // While connecting is paused, give queued streams even to busy connections.
    this.#dispatch();
  }

  #endConnectPause(): void {
    this.#connectPause?.cancel();
    this.#connectPause = undefined;
  }

  #nextConnection(): Http2Connection | undefined {
    const nowMs = this.#nowMs();
    const batched = this.#picker.batched(nowMs);
    if (batched !== undefined) return batched;
    const calls = this.#connections.reduce(
      (sum, { streamsActive }) => sum + streamsActive,
      Math.max(this.#queuedCount, 1),
    );
    for (let missing = this.#spread.tend(calls, nowMs); missing > 0; missing--)
      if (this.#connections.length < this.#options.connectionsMax) this.#connect();
    const mayConnect = this.#connectPause === undefined;
    const demand = { calls, queuedCount: this.#queuedCount, mayConnect };
    return this.#picker.pick(this.#connections, demand, nowMs);
  }

  /** Learns which worker a new connection leads to, so that no call has to fail for that. */
  #askName(connection: Http2Connection): void {
    const { pathPrefix, query } = this.#target;
    const path = `${pathPrefix}/health${query}`;
    const end = (): void => {
      timeout.cancel();
      connection.link.isAskingName = false;
    };
    const handlers = { onHead() {}, onData() {}, onEnd: end, onError: end };
    const stream = this.#createStream({ method: "GET", path, headers: [] }, handlers);
    const timeout = systemScheduler.after(NAME_TIMEOUT_MS, () => {
      end();
      stream.reset();
    });
    connection.link.isAskingName = true;
    stream.end();
    this.#start(connection, stream);
    // This is no call, so it must not count as a sick worker's trial.
    stream.worker?.end();
    stream.worker = undefined;
  }

  #createStream(request: TransportRequest, handlers: StreamHandlers): Http2Stream {
    return new Http2Stream({
      request,
      handlers,
      queue: this,
      sendQueueBytesMax: this.#options.sendQueueBytesMax,
      windowBytes: this.#options.streamWindowBytes,
      windowBytesMax: this.#options.windowBytesMax,
    });
  }

  #start(connection: Http2Connection, stream: Http2Stream): void {
    let fields: Buffer;
    try {
      fields = this.#encoder.encode(stream.request);
    } catch (error) {
      if (!(error instanceof InvalidHeadError)) throw error;
      this.#failLater(stream, new TransportError("INVALID_REQUEST", error.message));
      return;
    }
    const { metrics } = this.#options;
    const nowMs = this.#nowMs();
    stream.startedAtMs = nowMs;
    stream.worker = connection.link.begin();
    metrics.streamsOpened.add();
    metrics.acquireDuration.observe((nowMs - (stream.queuedAtMs ?? nowMs)) / 1_000);
    metrics.utilization.observe((connection.streamsActive + 1) / connection.slots);
    connection.openStream(stream, fields);
  }

  #enqueue(stream: Http2Stream): void {
    if (this.#queuedCount >= this.#options.queuedStreamsMax) {
      const message = `More than ${this.#options.queuedStreamsMax} streams wait for a connection`;
      this.#failLater(stream, new TransportError("QUEUE_FULL", message, { retrySafe: true }));
      return;
    }
    stream.queued = true;
    stream.queuedAtMs = this.#nowMs();
    this.#queue.push(stream);
    this.#queuedCount += 1;
    if (this.#picker.isWaiting && this.#queuedCount > 1) this.#dispatchSoon();
    else this.#connectIfNeeded();
  }

  /** Hands waiting streams to free slots. */
  #dispatch(): void {
    while (this.#queuedCount > 0) {
      const connection = this.#nextConnection();
      if (connection === undefined) break;
      let left = Math.ceil(this.#queuedCount / CHOICES_PER_QUEUE);
      do {
        const stream = this.#nextQueued();
        if (stream !== undefined) this.#start(connection, stream);
      } while (--left > 0 && connection.freeSlots > 0 && !connection.isBusy(this.#nowMs()));
    }
    this.#compactQueue();
    if (this.#queuedCount > 0) this.#connectIfNeeded();
  }

  #nextQueued(): Http2Stream | undefined {
    const stream = this.#queue[this.#queueHead];
    this.#queueHead += 1;
    if (stream === undefined || !stream.queued) return undefined;
    stream.queued = false;
    this.#queuedCount -= 1;
    stream.request.onDequeued?.();
    return stream;
  }

  /** Drops the consumed entries of the queue, at an amortised cost of O(1) per stream. */
  #compactQueue(): void {
    if (this.#queuedCount === 0) this.#queue = [];
    else if (this.#queueHead * 2 > this.#queue.length) this.#queue.splice(0, this.#queueHead);
    else return;
    this.#queueHead = 0;
  }

  #failQueued(error: TransportError): void {
    this.#endHedge();
    const queue = this.#queue;
    this.#queue = [];
    this.#queueHead = 0;
    this.#queuedCount = 0;
    for (const stream of queue) {
      if (stream.queued) this.#failLater(stream, error);
      stream.queued = false;
    }
  }

  /**
   * Opens more connections if the queued streams exceed the slots that existing connections are
   * expected to offer soon.
   */
  #connectIfNeeded(): void {
    const isPaused = this.#connectPause !== undefined && this.#connections.length > 0;
    if (this.#isClosed || isPaused) return;
    const nowMs = this.#nowMs();
    let expected = 0;
    let hasSlots = false;
    for (const connection of this.#connections) {
      if (connection.freeSlots > 0 && !connection.path.isOverdue(nowMs)) hasSlots = true;
      if (!connection.isPromising(nowMs)) continue;
      expected += Math.max(this.#slotsExpected, 1);
      // Queued streams wait for this connection's ping, which may never be acknowledged. Make sure
      // that its timeout is running.
      if (!connection.isConnecting) this.#picker.probe(connection);
    }
    const connectionsMax = this.#picker.connectionsMax(hasSlots);
    while (expected < this.#queuedCount && this.#connections.length < connectionsMax) {
      this.#connect();
      expected += this.#streamsPerConnection();
    }
    if (!hasSlots && this.#isConnecting)
      this.#hedge ??= systemScheduler.after(HEDGE_AFTER_MS, () => this.#onHedgeDue());
  }

  get #isConnecting(): boolean {
    return this.#connections.some(({ isConnecting }) => isConnecting);
  }

  #onHedgeDue(): void {
    const room = this.#spread.connectionsMax - this.#connections.length;
    this.#hedge = this.#queuedCount > 0 && this.#isConnecting ? "sent" : undefined;
    if (this.#hedge === undefined) return;
    for (let left = Math.min(room, HEDGE_CONNECTIONS); left > 0; left--) this.#connect();
  }

  #endHedge(): void {
    if (this.#hedge !== "sent") this.#hedge?.cancel();
    this.#hedge = undefined;
  }

  /** Estimates how many of the queued streams one more connection would serve. */
  #streamsPerConnection(): number {
    const slots = Math.max(this.#slotsExpected, 1);
    const known = this.#connections.find(({ isConnecting }) => !isConnecting);
    const bytes = this.#queue[this.#queueHead]?.bufferedBytes ?? 0;
    if (known === undefined || bytes === 0 || !known.path.isFar) return slots;
    const fitting = Math.floor((known.peerWindowBytes * PEER_WINDOWS_PER_CONNECTION) / bytes);
    return Math.min(slots, Math.max(1, fitting));
  }

  #connect(): void {
    this.#serial += 1;
    const connection = new Http2Connection({
      owner: this,
      transport: this.#options,
      openSocket: (hooks, link) =>
        openSocket(this.#target, this.#options, hooks, this.#spread.add(link)),
      routes: this.#spread.routes,
      serial: this.#serial,
      nowMs: this.#nowMs,
    });
    this.#connections.push(connection);
  }

  /**
   * Fails a stream on the next tick, since its callbacks must never run synchronously inside a
   * method of the transport.
   */
  #failLater(stream: Http2Stream, error: TransportError): void {
    this.#options.metrics.streamsFailed.add();
    process.nextTick(() => stream.fail(error));
  }
}
