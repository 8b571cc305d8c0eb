/**
 * One HTTP/2 connection to a deployment (RFC 9113): its streams, both connection windows, pings,
 * and its end.
 *
 * | state      | how it gets there                      | new streams |
 * |------------|----------------------------------------|-------------|
 * | connecting | created                                | no          |
 * | ready      | the peer's SETTINGS arrived            | while below the limit |
 * | draining   | GOAWAY, ENHANCE_YOUR_CALM, age, identifiers or requests used up | no |
 * | closed     | socket closed, fault, timeout, `close` | no          |
 *
 * Everything written within one turn of the event loop leaves in one write at its end.
 */

import { systemScheduler } from "#async/timers";
import { ChurningMap } from "#base/churning-map";
import type { ScheduledCall } from "#base/clock";
import { FrameParser } from "#http2/frame-parser";
import {
  type FrameEvents,
  FrameReceiver,
  type PeerSettings,
  type ReceivedDataFrame,
} from "#http2/frame-receiver";
import type { ByteRange } from "#http2/output-buffer";
import {
  CONNECTION_PREFACE,
  ConnectionFault,
  DEFAULT_WINDOW_BYTES,
  encodeSettings,
  FLAG,
  FRAME,
  FRAME_PAYLOAD_BYTES_MAX,
  goawayPayload,
  HTTP2_ERROR,
  http2ErrorName,
  SETTING,
  UINT31_MAX,
  ZERO_TABLE_SIZE_UPDATE,
} from "#http2/protocol";
import { ReceiveWindow } from "#http2/receive-window";
import { type ByteSocket, SocketWriter, type SocketWriterOwner } from "#http2/socket-writer";
import { UnwrittenData } from "#http2/unwritten-data";
import { WaitingSenders } from "#http2/waiting-senders";
import { connectTimeoutError, type WitnessRoutes } from "../ping-deadline.ts";
import { TransportError } from "../transport.ts";
import type { TransportOptions } from "../transport-options.ts";
import { Link } from "../workers/connection-spread.ts";
import { AbandonmentWatch } from "./abandonment-watch.ts";
import type { ConnectionOwner } from "./connection-owner.ts";
import { KeepAlive } from "./keep-alive.ts";
import { type ResponseHead, responseHeadDecoder } from "./response-head.ts";
import { closedSocketError, type SocketHooks } from "./socket.ts";
import type { Http2Stream } from "./stream.ts";

/**
 * A peer with a short round trip counts as not reading if it sends no window update for this long.
 */
const STALLED_MS = 100;
/** Time for which a connection is avoided after it refused a stream, if there is another. */
const REFUSAL_PAUSE_MS = 100;
/**
 * Flood protection: each stream, and each DATA frame that we send, allows the peer this many more
 * frames that do no useful work.
 */
const FLOOD_EARNED_PER_STREAM = 16;
const FLOOD_EARNED_PER_DATA_FRAME = 4;
const EMPTY = Buffer.alloc(0);

type ConnectionState = "connecting" | "ready" | "draining" | "closed";

export class Http2Connection implements FrameEvents<ResponseHead>, SocketWriterOwner {
  /** Bytes that the peer's connection window allows us to send, over all streams. */
  sendWindow = DEFAULT_WINDOW_BYTES;
  readonly link = new Link(() => this.#drain());

  readonly #owner: ConnectionOwner;
  readonly #options: TransportOptions;
  readonly #nowMs: () => number;
  readonly #socket: ByteSocket;
  readonly #receiver: FrameReceiver<ResponseHead>;
  readonly #parser: FrameParser;
  readonly #writer: SocketWriter;
  readonly #streams = new ChurningMap<number, Http2Stream>();
  readonly #keepAlive: KeepAlive;
  readonly #abandonment: AbandonmentWatch;
  #state: ConnectionState = "connecting";
  readonly #connectTimer: ScheduledCall;

  #nextStreamId = 1;
  #peerStreamsMax = UINT31_MAX;
  #peerWindowBytes = DEFAULT_WINDOW_BYTES;
  #goawayLastStreamId = UINT31_MAX;
  readonly #receiveWindow: ReceiveWindow;
  /** The initial window of streams, as the peer was last told it. */
  #streamWindowBytes: number;
  readonly #waiting = new WaitingSenders();
  readonly #unwritten = new UnwrittenData();
  /** Number of streams that are currently receiving a large response. */
  #bulkCount = 0;
  /** The time at which the peer's window ran out. Only meaningful while the window is empty. */
  #blockedAtMs = 0;
  #refusedAtMs = Number.NEGATIVE_INFINITY;
  #connectedAtMs = 0;
  #socketError: Error | undefined;

  /** True once any bytes have arrived from the peer. */
  #isHeard = false;
  streamsOpened = 0;

  constructor(options: {
    readonly owner: ConnectionOwner;
    readonly transport: TransportOptions;
    readonly openSocket: (hooks: SocketHooks, link: Link) => ByteSocket;
    readonly routes: WitnessRoutes;
    /** The connection's number, which staggers the keep-alive pings of different connections. */
    readonly serial: number;
    readonly nowMs: () => number;
  }) {
    this.#owner = options.owner;
    this.#options = options.transport;
    this.#nowMs = options.nowMs;
    this.#streamWindowBytes = options.transport.streamWindowBytes;
    this.#receiveWindow = new ReceiveWindow(
      options.transport.connectionWindowBytes,
      options.transport.windowBytesMax,
    );
    this.#receiver = new FrameReceiver(this, {
      role: "client",
      heads: responseHeadDecoder(options.transport.headerListBytesMax),
      nowMs: options.nowMs,
    });
    this.#parser = new FrameParser(this.#receiver, FRAME_PAYLOAD_BYTES_MAX);
    this.#keepAlive = new KeepAlive({
      transport: options.transport,
      serial: options.serial,
      nowMs: options.nowMs,
      sendPing: (payload) => this.#sendControl(FRAME.PING, 0, payload),
      onIdle: () => this.close(undefined),
      socket: () => this.#socket,
      routes: options.routes,
      onTimeout: (error, isBlocked) => this.#onMissedPing(error, isBlocked),
    });
    this.#abandonment = new AbandonmentWatch(options.owner.requestLimit, this.#keepAlive);
    const { connectTimeoutMs } = options.transport;
    this.#connectTimer = systemScheduler.after(connectTimeoutMs, () => {
      this.#fail(connectTimeoutError(this.#socket, connectTimeoutMs));
    });
    const hooks: SocketHooks = {
      onRead: (buffer, bytes) => this.#onRead(buffer, bytes),
      onConnect: (error) => this.#onConnect(error),
    };
    this.#socket = options.openSocket(hooks, this.link);
    this.#writer = new SocketWriter(this.#socket, this);
    this.#socket.on("error", (error: Error) => {
      this.#socketError = error;
    });
    this.#socket.on("close", () => {
      this.#fail(closedSocketError(this.#socketError, this.isConnecting));
    });
  }

  /** The number of further streams that can be opened now. */
  get freeSlots(): number {
    return this.#state === "ready" ? this.slots - this.#streams.size : 0;
  }

  /** Maximum of concurrent streams on this connection, as far as it is known. */
  get slots(): number {
    return Math.min(this.#options.streamsPerConnectionMax, this.#peerStreamsMax);
  }

  get streamsActive(): number {
    return this.#streams.size;
  }

  get isConnecting(): boolean {
    return this.#state === "connecting";
  }

  /** The liveness and round-trip time of the peer. */
  get path(): KeepAlive {
    return this.#keepAlive;
  }

  /** The peer's initial stream window: the bytes that a new stream may send without an update. */
  get peerWindowBytes(): number {
    return this.#peerWindowBytes;
  }

  /**
   * True if a new stream would wait behind others: a large response is arriving, the peer's window
   * is used up, or the peer has just refused a stream. Another connection would serve the stream
   * better.
   */
  isBusy(nowMs: number): boolean {
    if (this.#bulkCount > 0 || nowMs - this.#refusedAtMs < REFUSAL_PAUSE_MS) return true;
    if (this.sendWindow > 0) return false;
    return this.path.isFar || nowMs - this.#blockedAtMs >= STALLED_MS;
  }

  /** True if this connection is connecting or being probed, so it may soon take queued streams. */
  isPromising(nowMs: number): boolean {
    if (this.#state === "connecting") return true;
    return this.freeSlots > 0 && this.path.isProbing && !this.path.isOverdue(nowMs);
  }

  /** Starts a stream; there must be a free slot. `fields` is copied. */
  openStream(stream: Http2Stream, fields: Buffer): void {
    const id = this.#nextStreamId;
    this.#nextStreamId += 2;
    stream.id = id;
    stream.sendWindow = this.#peerWindowBytes;
    const block = id === 1 ? Buffer.concat([ZERO_TABLE_SIZE_UPDATE, fields]) : fields;
    this.#writer.output.writeHeaders(id, block, stream.lastFrame);
    this.#streams.set(id, stream);
    this.streamsOpened += 1;
    this.#keepAlive.hasStreams = true;
    this.#receiver.guard.earn(FLOOD_EARNED_PER_STREAM);
    const isUsedUp = this.streamsOpened >= this.#owner.requestLimit.requestsMax;
    if (isUsedUp || this.#nextStreamId > UINT31_MAX) this.#drain();
    this.#writer.schedule();
    stream.attach(this);
  }

  /**
   * Closes the connection with GOAWAY, and fails open streams with `error`. Without an error, the
   * connection must be idle.
   */
  close(error: TransportError | undefined): void {
    if (this.#state === "closed") return;
    if (this.#state === "connecting") {
      this.#fail(error ?? new TransportError("TRANSPORT_CLOSED", "Transport is closed"));
      return;
    }
    this.#sendGoaway(HTTP2_ERROR.NO_ERROR);
    this.#finish(error, true);
  }

  // --- for streams ------------------------------------------------------------------------------

  /** Body bytes that may be written now, over all streams. */
  sendCapacityBytes(): number {
    return Math.min(this.sendWindow, this.#writer.capacityBytes);
  }

  /** Writes one DATA frame. The caller must stay within `sendCapacityBytes` and its own window. */
  sendData(stream: Http2Stream, range: ByteRange): void {
    const bytes = range.end - range.start;
    this.sendWindow -= bytes;
    if (this.sendWindow <= 0) this.#blockedAtMs = this.#nowMs();
    stream.sendWindow -= bytes;
    this.#writer.output.writeData(stream.id, range, stream.lastFrame);
    this.#unwritten.add(stream);
    this.#receiver.guard.earn(FLOOD_EARNED_PER_DATA_FRAME);
    this.#writer.schedule();
  }

  /** Half-closes the request. */
  sendEnd(stream: Http2Stream): void {
    this.#writer.output.endStream(stream.id, stream.lastFrame);
    this.#writer.schedule();
  }

  /** Queues a stream that has data to send, until the connection has window and output capacity. */
  park(stream: Http2Stream): void {
    this.#waiting.add(stream);
  }

  resetStream(stream: Http2Stream, http2Code: number): void {
    this.#writer.output.writeNumberFrame(FRAME.RST_STREAM, stream.id, http2Code);
    this.#writer.schedule();
  }

  sendWindowUpdate(streamId: number, bytes: number): void {
    this.#writer.output.writeNumberFrame(FRAME.WINDOW_UPDATE, streamId, bytes);
    this.#writer.schedule();
  }

  /**
   * Returns flow-control credit to the peer for bytes that a stream had buffered, and has now read
   * or dropped.
   */
  releaseHeld(bytes: number): void {
    this.#receiveWindow.hold(-bytes);
    this.#returnCredit();
  }

  #returnCredit(): void {
    if (this.#state === "closed") return;
    const increment = this.#receiveWindow.takeCredit(this.path);
    if (increment > 0) this.sendWindowUpdate(0, increment);
  }

  removeStream(stream: Http2Stream): void {
    if (!this.#streams.delete(stream.id)) return;
    this.#noteBulk(stream, false);
    this.#owner.onStreamClosed(stream);
    this.#keepAlive.hasStreams = this.#streams.size > 0;
    if (this.#state === "draining" && this.#streams.size === 0) {
      this.#sendGoaway(HTTP2_ERROR.NO_ERROR);
      this.#finish(undefined, true);
    } else if (this.#state === "ready") {
      this.#owner.onSlotsChanged(this);
    }
  }

  // --- events of the receiver -------------------------------------------------------------------

  isIdle(streamId: number): boolean {
    return streamId % 2 === 0 || streamId >= this.#nextStreamId;
  }

  onSettings(settings: PeerSettings): void {
    this.#peerStreamsMax = settings.concurrentStreamsMax ?? this.#peerStreamsMax;
    this.#sendControl(FRAME.SETTINGS, FLAG.ACK, EMPTY);
    if (settings.initialWindowBytes !== undefined) this.#moveWindows(settings.initialWindowBytes);
    if (this.#state === "connecting") {
      this.#state = "ready";
      this.#connectTimer.cancel();
      this.#keepAlive.start(this.#connectedAtMs);
      this.#owner.onReady(this, this.#socket.remoteAddress);
    } else if (this.#state === "ready") {
      this.#owner.onSlotsChanged(this);
    }
  }

  onSettingsAck(): void {
    // Use the SETTINGS acknowledgement only to measure the round trip. Data that was sent under
    // earlier settings stays acceptable, so nothing waits for it.
    this.path.noteAnswer(this.#connectedAtMs);
  }

  onHead(streamId: number, head: ResponseHead, endStream: boolean): void {
    const stream = this.#streams.get(streamId);
    this.path.heardStream();
    if (stream === undefined || head.status < 200) this.#receiver.guard.spend();
    if (stream === undefined) return;
    this.path.noteAnswer(stream.startedAtMs);
    this.#abandonment.onHead(head);
    if (head.status >= 200) this.#owner.onResponse(this, stream, head);
    stream.receiveHead(head, endStream);
  }

  onData(data: ReceivedDataFrame): void {
    if (!this.#receiveWindow.receive(data.flowBytes)) {
      const message = "DATA exceeds the connection's window";
      throw new ConnectionFault(HTTP2_ERROR.FLOW_CONTROL_ERROR, message);
    }
    this.path.heardStream();
    const stream = this.#streams.get(data.streamId);
    if (stream === undefined) this.#receiver.guard.spend();
    else {
      const heldBytes = stream.receiveData(data);
      if (heldBytes > 0) this.#hold(heldBytes);
      this.#noteBulk(stream, stream.isReceivingBulk(data));
    }
    this.#returnCredit();
  }

  /** Counts unread bytes. If they pile up, streams get small windows, and new ones go elsewhere. */
  #hold(bytes: number): void {
    this.#receiveWindow.hold(bytes);
    const safeBytes = this.#receiveWindow.safeStreamWindowBytes(this.#streams.size);
    if (safeBytes === undefined || safeBytes >= this.#streamWindowBytes) return;
    const settings = encodeSettings([[SETTING.INITIAL_WINDOW_SIZE, safeBytes]]);
    this.#sendControl(FRAME.SETTINGS, 0, settings);
    for (const each of this.#streams.values())
      each.shrinkWindow(this.#streamWindowBytes - safeBytes);
    this.#streamWindowBytes = safeBytes;
    this.#drain();
  }

  #noteBulk(stream: Http2Stream, isBulk: boolean): void {
    if (stream.isBulk === isBulk) return;
    stream.isBulk = isBulk;
    this.#bulkCount += isBulk ? 1 : -1;
    if (this.#bulkCount === 0 && this.#state === "ready") this.#owner.onSlotsChanged(this);
  }

  onReset(streamId: number, http2Code: number): void {
    // The peer's memory for this connection is exhausted, and Node's server does not always recover
    // it. Later streams would get the same error, so they go to another connection.
    if (http2Code === HTTP2_ERROR.ENHANCE_YOUR_CALM) this.#drain();
    if (http2Code === HTTP2_ERROR.REFUSED_STREAM) this.#refusedAtMs = this.path.heardAtMs;
    this.#streams.get(streamId)?.receiveReset(http2Code);
  }

  onPing(payload: Buffer): void {
    this.#sendControl(FRAME.PING, FLAG.ACK, payload);
  }

  onPingAck(payload: Buffer): void {
    this.#keepAlive.onPong(payload);
  }

  onGoaway(lastStreamId: number, http2Code: number, debugText: string): void {
    if (lastStreamId > this.#goawayLastStreamId) {
      const message = "Last stream of GOAWAY was raised";
      throw new ConnectionFault(HTTP2_ERROR.PROTOCOL_ERROR, message);
    }
    this.#goawayLastStreamId = lastStreamId;
    const reason = debugText === "" ? "" : ` (${debugText})`;
    const message = `Peer went away with ${http2ErrorName(http2Code)}${reason}`;
    this.link.state = "leaving";
    this.#drain();
    for (const stream of this.#streams.values()) {
      if (stream.id <= lastStreamId) stream.receiveGoaway();
      else stream.fail(new TransportError("GOAWAY", message, { retrySafe: true, http2Code }));
    }
    if (this.#state !== "draining") return;
    const taken = Math.min(this.streamsOpened, Math.ceil(lastStreamId / 2));
    const abandoned = this.#abandonment.onGoaway(http2Code, taken);
    if (abandoned !== undefined) this.#fail(abandoned);
  }

  onWindowUpdate(streamId: number, increment: number): void {
    if (streamId === 0) {
      this.sendWindow += increment;
      if (this.sendWindow > UINT31_MAX) {
        const message = "WINDOW_UPDATE raises the connection's window too far";
        throw new ConnectionFault(HTTP2_ERROR.FLOW_CONTROL_ERROR, message);
      }
      this.#sendWaiting();
      if (this.sendWindow > 0 && this.#state === "ready") this.#owner.onSlotsChanged(this);
      return;
    }
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    stream.sendWindow += increment;
    if (stream.sendWindow <= UINT31_MAX) stream.pump();
    else stream.violate(HTTP2_ERROR.FLOW_CONTROL_ERROR, "WINDOW_UPDATE raises the window too far");
  }

  onStreamFault(streamId: number, http2Code: number, message: string): void {
    this.#streams.get(streamId)?.violate(http2Code, message);
  }

  /** A new initial window moves the windows of open streams by the difference (6.9.2). */
  #moveWindows(initialWindowBytes: number): void {
    const difference = initialWindowBytes - this.#peerWindowBytes;
    this.#peerWindowBytes = initialWindowBytes;
    for (const stream of this.#streams.values()) {
      stream.sendWindow += difference;
      if (stream.sendWindow > UINT31_MAX) {
        const message = "Initial window raises a stream's window too far";
        throw new ConnectionFault(HTTP2_ERROR.FLOW_CONTROL_ERROR, message);
      }
      if (difference > 0) stream.pump();
    }
  }

  // --- the socket -------------------------------------------------------------------------------

  #onConnect(error: TransportError | undefined): void {
    if (this.#state !== "connecting") return;
    if (error !== undefined) {
      this.#fail(error);
      return;
    }
    this.#writer.output.writeRaw(Buffer.from(CONNECTION_PREFACE, "latin1"));
    const { streamWindowBytes, headerListBytesMax } = this.#options;
    this.#connectedAtMs = this.#nowMs();
    this.#sendControl(
      FRAME.SETTINGS,
      0,
      encodeSettings([
        [SETTING.HEADER_TABLE_SIZE, 0],
        [SETTING.ENABLE_PUSH, 0],
        [SETTING.INITIAL_WINDOW_SIZE, streamWindowBytes],
        [SETTING.MAX_HEADER_LIST_SIZE, headerListBytesMax],
      ]),
    );
    const increment = this.#receiveWindow.initialIncrement;
    if (increment > 0) this.sendWindowUpdate(0, increment);
  }

  #onRead(buffer: Buffer, bytes: number): void {
    if (this.#state === "closed") return;
    const isFirst = !this.#isHeard;
    const wasProbing = this.path.isProbing;
    this.#isHeard = true;
    this.path.heard();
    try {
      if (isFirst && buffer.toString("latin1", 0, Math.min(bytes, 5)) === "HTTP/") {
        throw new ConnectionFault(HTTP2_ERROR.PROTOCOL_ERROR, "Peer speaks HTTP/1, not HTTP/2");
      }
      this.#parser.push(buffer, bytes);
      // The pinged peer is alive, so streams that were queued during the ping can use this
      // connection.
      if (wasProbing && this.freeSlots > 0) this.#owner.onSlotsChanged(this);
    } catch (error) {
      if (!(error instanceof ConnectionFault)) {
        // A bug here or in a callback has left the connection in an unknown state.
        this.#fail(new TransportError("CONNECTION_LOST", "Handler failed", { cause: error }));
        throw error;
      }
      const { http2Code, message } = error;
      this.#sendGoaway(http2Code);
      this.#finish(new TransportError("PROTOCOL_ERROR", message, { http2Code }), true);
    }
  }

  #onMissedPing(error: TransportError, isBlocked: boolean): void {
    const lost = [...this.#streams.values()].filter((it) => !isBlocked && !it.request.isPatient);
    if (lost.length === this.#streams.size) this.#fail(error);
    else this.#drain();
    for (const stream of lost) stream.abandon(HTTP2_ERROR.CANCEL, error);
  }

  #drain(): void {
    if (this.#state !== "ready") return;
    this.#state = "draining";
    this.link.noteRetired();
    this.#owner.onDraining(this);
    // The last open stream closes a draining connection. If there is none, close it here.
    if (this.#streams.size === 0) this.#finish(undefined, true);
  }

  #fail(error: TransportError): void {
    this.#finish(error, false);
  }

  /**
   * Closes the connection and fails its open streams. This is the only transition into the closed
   * state.
   */
  #finish(error: TransportError | undefined, isFlushed: boolean): void {
    if (this.#state === "closed") return;
    const wasConnecting = this.#state === "connecting";
    this.#state = "closed";
    this.#connectTimer.cancel();
    this.#abandonment.stop();
    this.#keepAlive.stop();
    this.#parser.stop();
    this.#waiting.clear();
    if (isFlushed) this.#writer.finish();
    else this.#socket.destroy();
    const lost = error ?? new TransportError("CONNECTION_LOST", "Connection is closed");
    if (wasConnecting || this.#streams.size > 0) this.link.failure = lost.message;
    for (const stream of this.#streams.values()) stream.fail(lost);
    this.#streams.clear();
    this.#owner.onClosed(this, wasConnecting ? lost : undefined);
  }

  /** Resolves when the socket is closed. */
  closed(): Promise<void> {
    if (this.#socket.closed) return Promise.resolve();
    return new Promise((resolve) => {
      this.#socket.once("close", () => resolve());
    });
  }

  // --- output -----------------------------------------------------------------------------------

  #sendControl(type: number, flags: number, payload: Uint8Array): void {
    this.#writer.output.writeFrame(type, flags, 0, payload);
    this.#writer.schedule();
  }

  #sendGoaway(http2Code: number): void {
    this.#sendControl(FRAME.GOAWAY, 0, goawayPayload(0, http2Code));
  }

  #sendWaiting(): void {
    this.#waiting.release(() => this.sendCapacityBytes() > 0);
  }

  beforeWrite(chunks: readonly Uint8Array[]): readonly Uint8Array[] {
    return this.#unwritten.withoutHeld(chunks);
  }

  onWritten(): void {
    this.#sendWaiting();
  }

  onFinished(): void {
    this.#socket.destroySoon();
  }

  onOverflow(): void {
    this.#fail(new TransportError("CONNECTION_LOST", "Peer does not read what it asks for"));
  }
}
