/**
 * One HTTP/2 connection from a client (RFC 9113): its streams, flow control and shutdown.
 *
 * | state    | entered on                              | new streams                      |
 * |----------|-----------------------------------------|----------------------------------|
 * | open     | creation                                | accepted up to the setting       |
 * | draining | end of `GracefulClose`, client's GOAWAY | refused: safe to retry elsewhere |
 * | closed   | last stream, fault, socket closed       | none                             |
 *
 * Requests are dispatched after the whole received chunk is parsed, since it usually contains their
 * bodies too. All frames of one event loop iteration are sent in one write at its end.
 */
import type { Socket } from "node:net";
import type { ByteBudget } from "#async/byte-budget";
import { ChurningMap } from "#base/churning-map";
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
  SETTING,
  UINT31_MAX,
  ZERO_TABLE_SIZE_UPDATE,
} from "#http2/protocol";
import { ReceiveWindow } from "#http2/receive-window";
import { SocketWriter, type SocketWriterOwner } from "#http2/socket-writer";
import { UnwrittenData } from "#http2/unwritten-data";
import { WaitingSenders } from "#http2/waiting-senders";
import type { BodyLimits } from "#platform/listener/body-collector";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import { EMPTY_BODY, type IngressResponse } from "#platform/listener/server-exchange";
import { ClosedStreams, type StreamEndReason } from "./closed-streams.ts";
import { GracefulClose, type GracefulCloseOwner } from "./graceful-close.ts";
import { Http2Exchange, STREAM_WINDOW_BYTES } from "./http2-exchange.ts";
import type { Http2Host } from "./http2-host.ts";
import { type RequestHead, requestHeadDecoder } from "./request-head.ts";
import { PendingUploadResets } from "./unwanted-uploads.ts";

/** Bytes that a client may send on all streams of a connection together. */
const CONNECTION_WINDOW_BYTES = 8_388_608;
const HEADER_LIST_BYTES_MAX = 65_536;
/**
 * Flood protection: frames per second that a client may send without causing useful work. It is
 * high because many callers may share a gateway's connection, and all cancel at once.
 */
const IDLE_FRAMES_MAX = 20_000;
/**
 * Flood protection: each response, and each DATA frame, allows the client this many more frames
 * that cause no useful work.
 */
const FRAMES_PER_ANSWER = 8;
const FRAMES_PER_DATA_FRAME = 4;
/**
 * A dummy round-trip measurement for the code that tunes receive windows. This server needs no
 * tuning, since its windows are large enough even for distant clients.
 */
const NO_PATH = { heardAtMs: 0, roundTripMs: 0 };
const PING_BYTES = 8;

/**
 * Serves HTTP/2 on one socket. It keeps an `Http2Exchange` for each open stream, passes received
 * frames to it, and writes its frames within the connection's flow-control window.
 */
export class Http2Connection
  implements FrameEvents<RequestHead>, SocketWriterOwner, GracefulCloseOwner
{
  /** This is undefined in a worker, which has none of a node's ports. */
  readonly connectionInfo: ConnectionInfo | undefined;
  readonly #host: Http2Host;
  readonly #socket: Socket;
  readonly #receiver: FrameReceiver<RequestHead>;
  readonly #parser: FrameParser;
  readonly #writer: SocketWriter;
  readonly #streams = new ChurningMap<number, Http2Exchange>();
  readonly #closedStreams = new ClosedStreams();
  readonly #unwanted = new PendingUploadResets();
  readonly #gracefulClose = new GracefulClose(this);
  readonly #receiveWindow = new ReceiveWindow(CONNECTION_WINDOW_BYTES, CONNECTION_WINDOW_BYTES);
  #state: "open" | "draining" | "closed" = "open";
  /** Streams whose heads are parsed, but which have not yet been passed to a route. */
  #arrived: Http2Exchange[] = [];
  /** These bytes of the socket are being parsed. Nothing reuses their memory. */
  #received: Buffer | undefined;
  readonly #waiting = new WaitingSenders();
  readonly #unwritten = new UnwrittenData();
  #lastStreamId = 0;
  /**
   * True once the first header block was sent. That block sets the size of our dynamic HPACK table
   * to 0, which suits clients that allow less than the default size.
   */
  #hasSentFields = false;
  /** Bytes that the client allows us to send, over all streams. */
  #sendWindow = DEFAULT_WINDOW_BYTES;
  #peerWindowBytes = DEFAULT_WINDOW_BYTES;
  #idleSinceMs: number;
  /**
   * True if the connection was idle so long before closing that the client must have read its last
   * response. The socket can then be destroyed, even if that causes a TCP reset.
   */
  #isAllRead = false;
  /**
   * The number of bytes sent as of the last timeout check, to detect that sending has stalled.
   * `#stuckSinceMs` is when the stall began.
   */
  #sentBytes = 0;
  #stuckSinceMs: number;

  constructor(socket: Socket, connectionInfo: ConnectionInfo | undefined, host: Http2Host) {
    this.#socket = socket;
    this.connectionInfo = connectionInfo;
    this.#host = host;
    this.#idleSinceMs = host.nowMs();
    this.#stuckSinceMs = this.#idleSinceMs;
    this.#receiver = new FrameReceiver(this, {
      role: "server",
      heads: requestHeadDecoder(HEADER_LIST_BYTES_MAX),
      nowMs: host.nowMs,
      idleFramesMax: IDLE_FRAMES_MAX,
    });
    this.#parser = new FrameParser(this.#receiver, FRAME_PAYLOAD_BYTES_MAX);
    this.#writer = new SocketWriter(socket, this);
    socket.on("data", (bytes: Buffer) => this.receive(bytes));
    // Treat a half-close as a disconnect: an HTTP/2 client that still reads does not shut down its
    // sending side.
    socket.on("end", () => socket.destroy());
    socket.on("close", () => this.#onSocketClosed());
    this.#greet();
  }

  get bodies(): BodyLimits {
    return this.#host.bodies;
  }

  get answers(): ByteBudget {
    return this.#host.answers;
  }

  nowMs(): number {
    return this.#host.nowMs();
  }

  #greet(): void {
    this.#sendControl(
      FRAME.SETTINGS,
      0,
      encodeSettings([
        [SETTING.MAX_CONCURRENT_STREAMS, this.#host.concurrentStreamsMax],
        [SETTING.INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES],
        [SETTING.MAX_HEADER_LIST_SIZE, HEADER_LIST_BYTES_MAX],
      ]),
    );
    this.sendWindowUpdate(0, this.#receiveWindow.initialIncrement);
  }

  /** Parses the first bytes, which begin with the preface. */
  start(first: Buffer): void {
    this.receive(first.subarray(CONNECTION_PREFACE.length));
  }

  /** Parses received bytes, and dispatches the requests in them. */
  receive(bytes: Buffer): void {
    if (this.#state === "closed") return;
    this.#received = bytes;
    try {
      this.#parser.push(bytes, bytes.length);
    } catch (error) {
      if (!(error instanceof ConnectionFault)) throw error;
      this.#close(error.http2Code);
    }
    this.#received = undefined;
    const arrived = this.#arrived;
    if (arrived.length === 0) return;
    this.#arrived = [];
    for (const exchange of arrived) {
      // Do not dispatch a request that the client cancelled in the same received bytes, since its
      // body is already discarded.
      if (!exchange.isOver) this.#host.onExchange(exchange);
    }
  }

  /**
   * Starts a graceful shutdown: refuses new streams once the client is notified, and closes after
   * the last stream.
   */
  drain(): void {
    if (this.#state === "open") this.#gracefulClose.begin(this.#lastStreamId > 0);
  }

  get isWorking(): boolean {
    return this.#streams.size > 0;
  }

  sendPing(): void {
    this.#sendControl(FRAME.PING, 0, Buffer.alloc(PING_BYTES));
  }

  sendNotice(): void {
    this.#sendGoaway(HTTP2_ERROR.NO_ERROR, UINT31_MAX);
  }

  refuseStreams(): void {
    if (this.#state !== "open") return;
    this.#state = "draining";
    if (this.#streams.size === 0) this.#close(HTTP2_ERROR.NO_ERROR);
    else this.#sendGoaway(HTTP2_ERROR.NO_ERROR);
  }

  /** The time at which the last stream ended, or undefined while streams are open. */
  get idleSinceMs(): number | undefined {
    return this.#streams.size === 0 ? this.#idleSinceMs : undefined;
  }

  /** Closes an idle connection immediately, to free its slot for a new connection. */
  closeIdle(): void {
    this.#close(HTTP2_ERROR.NO_ERROR);
    this.#socket.destroySoon();
  }

  /** Answers all pending requests with the given response. Used at shutdown. */
  abandon(response: IngressResponse): void {
    for (const exchange of [...this.#streams.values()]) exchange.respond(response);
  }

  /** Enforces the timeouts of the connection and its streams. */
  sweep(nowMs: number): void {
    const { waits, answers } = this.#host;
    const drainMs = answers.isTight ? Math.min(waits.stallMs, waits.drainMs) : waits.drainMs;
    if (this.#streams.size === 0 && nowMs - this.#idleSinceMs > waits.idleMs) this.drain();
    if (!this.#writer.isWriting || this.#writer.bytesSent !== this.#sentBytes) {
      this.#sentBytes = this.#writer.bytesSent;
      this.#stuckSinceMs = nowMs;
    } else if (nowMs - this.#stuckSinceMs > drainMs) {
      this.#socket.destroy();
      return;
    }
    this.#resetUnwanted();
    for (const exchange of [...this.#streams.values()]) {
      const { wait } = exchange;
      if (wait === undefined) continue;
      const waitedMs = nowMs - wait.sinceMs;
      if (wait.kind === "drain" && waitedMs > drainMs)
        this.resetStream(exchange, HTTP2_ERROR.CANCEL);
      if (wait.kind === "body" && waitedMs > waits.bodyMs) exchange.respond(TIMED_OUT);
    }
  }

  // --- for exchanges ----------------------------------------------------------------------------

  /**
   * Returns a DATA frame's payload for use after the call. It copies a short one, which would pin
   * a whole read, and one that the parser has joined from two reads in its own buffer.
   */
  keep(chunk: Buffer): Buffer {
    const isFull = chunk.length === FRAME_PAYLOAD_BYTES_MAX;
    return isFull && chunk.buffer === this.#received?.buffer ? chunk : Buffer.from(chunk);
  }

  /** @throws InvalidHeadError if a header cannot be sent; the stream is reset then */
  sendHead(
    exchange: Http2Exchange,
    response: { readonly status: number; readonly headers: readonly string[] },
    bodyLength: number | undefined,
  ): void {
    const { fields, date } = this.#host;
    try {
      const head = fields.head(response, { date: date.text, bodyLength });
      this.#sendFields(exchange, head);
    } catch (error) {
      this.resetStream(exchange, HTTP2_ERROR.INTERNAL_ERROR);
      throw error;
    }
    this.#receiver.guard.earn(FRAMES_PER_ANSWER);
  }

  sendTrailers(exchange: Http2Exchange, trailers: readonly string[]): void {
    this.#sendFields(exchange, this.#host.fields.trailers(trailers));
  }

  /** Sends `100 Continue` to a client that waits for it before sending the body. */
  sendContinue(exchange: Http2Exchange): void {
    this.#sendFields(exchange, this.#host.fields.interim(100));
  }

  #sendFields(exchange: Http2Exchange, fields: Buffer): void {
    const block = this.#hasSentFields ? fields : Buffer.concat([ZERO_TABLE_SIZE_UPDATE, fields]);
    this.#hasSentFields = true;
    this.#writer.output.writeHeaders(exchange.id, block, exchange.lastFrame);
    this.#writer.schedule();
  }

  /** Body bytes that may be written now, over all streams. */
  sendCapacityBytes(): number {
    return Math.min(this.#sendWindow, this.#writer.capacityBytes);
  }

  /**
   * Writes one DATA frame. The exchange must stay within `sendCapacityBytes` and its own window.
   */
  sendData(exchange: Http2Exchange, range: ByteRange): void {
    const bytes = range.end - range.start;
    this.#sendWindow -= bytes;
    exchange.sendWindow -= bytes;
    this.#writer.output.writeData(exchange.id, range, exchange.lastFrame);
    this.#receiver.guard.earn(FRAMES_PER_DATA_FRAME);
    if (exchange.isGuarded) this.#unwritten.add(exchange);
    this.#writer.schedule();
  }

  /** Returns the window of DATA that was taken out of the output again. */
  refundWindow(bytes: number): void {
    this.#sendWindow += bytes;
  }

  /**
   * Ends a stream whose response is complete. If the request is still arriving, its rest is ignored
   * and the stream is reset shortly afterwards.
   */
  endStream(exchange: Http2Exchange): void {
    this.#writer.output.endStream(exchange.id, exchange.lastFrame);
    this.#writer.schedule();
    if (!exchange.isRequestEnded) {
      this.#unwanted.add(exchange.id, this.nowMs());
      this.#resetUnwanted();
    }
    this.#remove(exchange, exchange.isRequestEnded ? "ended" : "reset");
  }

  #resetUnwanted(): void {
    if (this.#state === "closed") return;
    const streamIds = this.#unwanted.take(this.nowMs(), this.#host.concurrentStreamsMax);
    for (const streamId of streamIds) this.#reset(streamId, HTTP2_ERROR.NO_ERROR);
  }

  /** Queues an exchange that has data to send until the connection's window or socket allows it. */
  park(exchange: Http2Exchange): void {
    this.#waiting.add(exchange);
  }

  /** Sends RST_STREAM, and removes the stream's exchange. */
  resetStream(exchange: Http2Exchange, http2Code: number): void {
    this.#reset(exchange.id, http2Code);
    this.#remove(exchange, "reset");
  }

  sendWindowUpdate(streamId: number, bytes: number): void {
    this.#writer.output.writeNumberFrame(FRAME.WINDOW_UPDATE, streamId, bytes);
    this.#writer.schedule();
  }

  #reset(streamId: number, http2Code: number): void {
    this.#writer.output.writeNumberFrame(FRAME.RST_STREAM, streamId, http2Code);
    this.#writer.schedule();
  }

  #remove(exchange: Http2Exchange, how: StreamEndReason): void {
    if (!this.#streams.delete(exchange.id)) return;
    this.#closedStreams.add(exchange.id, how);
    exchange.close();
    if (this.#streams.size > 0) return;
    this.#idleSinceMs = this.nowMs();
    if (this.#state === "draining") this.#close(HTTP2_ERROR.NO_ERROR);
    else this.#gracefulClose.onIdle();
  }

  // --- events of the receiver -------------------------------------------------------------------

  isIdle(streamId: number): boolean {
    return streamId % 2 === 0 || streamId > this.#lastStreamId;
  }

  onHead(streamId: number, head: RequestHead, endStream: boolean): void {
    const open = this.#streams.get(streamId);
    if (open !== undefined) {
      const areTrailers = endStream && head.method === "" && head.fault === undefined;
      if (areTrailers || open.isRequestEnded) open.receiveEnd();
      else this.resetStream(open, HTTP2_ERROR.PROTOCOL_ERROR);
    } else if (streamId <= this.#lastStreamId) {
      this.#onLateFrame(streamId, endStream);
    } else {
      this.#lastStreamId = streamId;
      this.#open(streamId, head, endStream);
    }
  }

  #open(id: number, head: RequestHead, endStream: boolean): void {
    const isRefused =
      this.#state !== "open" || this.#streams.size >= this.#host.concurrentStreamsMax;
    const isMalformed = head.fault !== undefined || (head.method === "" && !head.isTooLarge);
    if (isRefused || isMalformed) {
      this.#reset(id, isRefused ? HTTP2_ERROR.REFUSED_STREAM : HTTP2_ERROR.PROTOCOL_ERROR);
      this.#closedStreams.add(id, "reset");
      return;
    }
    const exchange = new Http2Exchange(this, { id, head, sendWindow: this.#peerWindowBytes });
    this.#streams.set(id, exchange);
    this.#gracefulClose.onRequest(this.#streams.size === 1);
    if (endStream) exchange.receiveEnd();
    if (head.isTooLarge) exchange.respond(HEADERS_TOO_LARGE);
    else this.#arrived.push(exchange);
  }

  onData({ streamId, chunk, flowBytes, endStream }: ReceivedDataFrame): void {
    if (!this.#receiveWindow.receive(flowBytes)) {
      const message = "DATA exceeds the connection's window";
      throw new ConnectionFault(HTTP2_ERROR.FLOW_CONTROL_ERROR, message);
    }
    const exchange = this.#streams.get(streamId);
    if (exchange === undefined) this.#onLateFrame(streamId, endStream);
    else {
      exchange.receiveData(chunk, flowBytes);
      if (endStream && this.#streams.has(streamId)) exchange.receiveEnd();
    }
    const increment = this.#receiveWindow.takeCredit(NO_PATH);
    if (increment > 0) this.sendWindowUpdate(0, increment);
  }

  /** Handles a frame for a stream that is no longer open. */
  #onLateFrame(streamId: number, endStream: boolean): void {
    switch (this.#closedStreams.find(streamId)) {
      case "ended":
        throw new ConnectionFault(HTTP2_ERROR.STREAM_CLOSED, "Frame behind the end of its stream");
      case "cancelled":
        // Reset only the stream, so that the other calls on the connection continue.
        this.#reset(streamId, HTTP2_ERROR.STREAM_CLOSED);
        this.#closedStreams.add(streamId, "reset");
        break;
      case "unused":
        throw new ConnectionFault(HTTP2_ERROR.PROTOCOL_ERROR, "Streams are opened out of order");
      default:
        // Ignore the frame: it was in flight when the stream was reset. A large upload leaves many
        // such frames, so they do not count towards flood protection.
        if (endStream) this.#unwanted.delete(streamId);
    }
  }

  onReset(streamId: number): void {
    const exchange = this.#streams.get(streamId);
    if (exchange !== undefined) this.#remove(exchange, "cancelled");
    else {
      this.#unwanted.delete(streamId);
      this.#closedStreams.add(streamId, "cancelled");
    }
  }

  onStreamFault(streamId: number, http2Code: number, message: string): void {
    const exchange = this.#streams.get(streamId);
    // Only an open stream may be reset, so the connection ends instead (RFC 9113, 5.4).
    if (exchange === undefined) throw new ConnectionFault(http2Code, message);
    this.resetStream(exchange, http2Code);
  }

  onSettings({ initialWindowBytes }: PeerSettings): void {
    this.#sendControl(FRAME.SETTINGS, FLAG.ACK, EMPTY_BODY);
    if (initialWindowBytes !== undefined) this.#moveWindows(initialWindowBytes);
  }

  onSettingsAck(): void {
    // Ignore the acknowledgement of our SETTINGS: our limits apply from the start, and we only ever
    // enlarge the window.
  }

  onPing(payload: Buffer): void {
    this.#sendControl(FRAME.PING, FLAG.ACK, payload);
  }

  onPingAck(): void {
    this.#gracefulClose.onPingAck();
  }

  /** Handles GOAWAY. After one without an error, the client still reads its open responses. */
  onGoaway(_lastStreamId: number, http2Code: number): void {
    if (http2Code === HTTP2_ERROR.NO_ERROR) this.refuseStreams();
    else this.#close(HTTP2_ERROR.NO_ERROR);
  }

  onWindowUpdate(streamId: number, increment: number): void {
    if (streamId === 0) {
      this.#sendWindow += increment;
      if (this.#sendWindow > UINT31_MAX) {
        const message = "WINDOW_UPDATE raises the connection's window too far";
        throw new ConnectionFault(HTTP2_ERROR.FLOW_CONTROL_ERROR, message);
      }
      this.#sendWaiting();
      return;
    }
    const exchange = this.#streams.get(streamId);
    if (exchange === undefined) return;
    exchange.sendWindow += increment;
    if (exchange.sendWindow > UINT31_MAX)
      this.resetStream(exchange, HTTP2_ERROR.FLOW_CONTROL_ERROR);
    else exchange.pump();
  }

  /** Adjusts open streams' send windows to a new initial window size (RFC 9113, 6.9.2). */
  #moveWindows(initialWindowBytes: number): void {
    const difference = initialWindowBytes - this.#peerWindowBytes;
    this.#peerWindowBytes = initialWindowBytes;
    for (const exchange of [...this.#streams.values()]) {
      exchange.sendWindow += difference;
      if (exchange.sendWindow > UINT31_MAX) {
        const message = "Initial window raises a stream's window too far";
        throw new ConnectionFault(HTTP2_ERROR.FLOW_CONTROL_ERROR, message);
      }
      if (difference > 0) exchange.pump();
    }
  }

  // --- the socket -------------------------------------------------------------------------------

  #sendWaiting(): void {
    this.#waiting.release(() => this.sendCapacityBytes() > 0);
  }

  beforeWrite(chunks: readonly Uint8Array[]): readonly Uint8Array[] {
    return this.#unwritten.withoutHeld(chunks);
  }

  onWritten(): void {
    this.#sendWaiting();
  }

  onOverflow(): void {
    this.#socket.destroy();
  }

  /**
   * Closes the socket once the last frames are written. Further input is read and discarded, since
   * unread input could cause a TCP reset before the client has those frames.
   */
  onFinished(): void {
    if (this.#isAllRead) {
      this.#socket.destroySoon();
      return;
    }
    this.#socket.end();
    this.#socket.resume();
  }

  #sendControl(type: number, flags: number, payload: Uint8Array): void {
    this.#writer.output.writeFrame(type, flags, 0, payload);
    this.#writer.schedule();
  }

  #sendGoaway(http2Code: number, lastStreamId = this.#lastStreamId): void {
    const named = this.#gracefulClose.nameLastStream(lastStreamId);
    this.#sendControl(FRAME.GOAWAY, 0, goawayPayload(named, http2Code));
  }

  /** Sends a GOAWAY with the error code, then closes the socket. */
  #close(http2Code: number): void {
    if (this.#state === "closed") return;
    const isFault = http2Code !== HTTP2_ERROR.NO_ERROR;
    const idleMs = this.nowMs() - (this.idleSinceMs ?? Number.POSITIVE_INFINITY);
    // Close a long-idle connection without waiting for the client's own close: many clients notice
    // the close only at their next request.
    this.#isAllRead = !isFault && idleMs > this.#host.waits.readingMs;
    this.#sendGoaway(http2Code);
    this.#finish();
    // On a clean close, allow `drainMs` for the last responses to reach a client that reads slowly.
    this.#writer.finish(isFault ? undefined : this.#host.waits.drainMs);
  }

  #onSocketClosed(): void {
    this.#finish();
    this.#host.onClosed(this);
  }

  #finish(): void {
    this.#state = "closed";
    this.#gracefulClose.end();
    this.#parser.stop();
    this.#waiting.clear();
    const streams = [...this.#streams.values()];
    this.#streams.clear();
    for (const exchange of streams) exchange.close();
  }
}

const TIMED_OUT: IngressResponse = { status: 408, headers: [], body: EMPTY_BODY };
const HEADERS_TOO_LARGE: IngressResponse = { status: 431, headers: [], body: EMPTY_BODY };
