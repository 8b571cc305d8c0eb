/**
 * One request and its response on an HTTP/2 connection (RFC 9113, section 5.1).
 *
 * | phase    | how it gets there                               | what happens              |
 * |----------|-------------------------------------------------|---------------------------|
 * | queued   | created                                         | writes are kept           |
 * | open     | `attach`: a connection has a free slot          | both directions flow      |
 * | detached | both sides ended, reset, or the connection over | held data may still be read |
 * | finished | `onEnd` or `onError` called, or `reset` by user | every call is ignored     |
 *
 * Invariants: S1 a handler hears at most one terminal event. S2 no byte is sent beyond a window.
 * S3 received bytes return to both windows once, when the handler has had them or never will.
 */

import type { ReceivedDataFrame } from "#http2/frame-receiver";
import type { BufferedFramePosition } from "#http2/output-buffer";
import { FRAME_PAYLOAD_BYTES_MAX, HTTP2_ERROR, http2ErrorName } from "#http2/protocol";
import { nextReceiveWindowBytes } from "#http2/receive-window";
import type { GuardedStream } from "#http2/unwritten-data";
import {
  type RequestStream,
  type StreamHandlers,
  TransportError,
  type TransportRequest,
} from "../transport.ts";
import { WRITE_HIGH_WATER_BYTES } from "../transport-options.ts";
import type { Worker } from "../workers/worker.ts";
import type { Http2Connection } from "./connection.ts";
import type { ResponseHead } from "./response-head.ts";

/** A stream that has received this much and still gets large frames counts as a bulk transfer. */
const BULK_BYTES_MIN = 256 * 1024;
const BULK_FRAME_BYTES_MIN = 8 * 1024;

/** The pool, which queues streams until a connection takes them. */
export interface StreamQueue {
  /** Called when a stream is reset while it is still queued. */
  onQueuedReset(stream: Http2Stream): void;
}

export class Http2Stream implements RequestStream, GuardedStream {
  readonly request: TransportRequest;
  /** The HTTP/2 stream id, or 0 until a connection has taken the stream. */
  id = 0;
  /** Bytes that the peer allows us to send on this stream. May be negative (section 6.9.2). */
  sendWindow = 0;
  /** The time at which the stream began to wait for a connection; undefined if it never waited. */
  queuedAtMs: number | undefined;
  /** The time at which a connection took the stream. */
  startedAtMs = 0;
  /** The worker that counts this stream, once a connection has taken it. */
  worker: Worker | undefined;
  /** True while the pool has this stream on its queue. */
  queued = false;
  /** True while the connection has this stream on its list of waiting senders. */
  isParked = false;
  /** True while the connection counts this stream as a bulk transfer. */
  isBulk = false;
  /**
   * Position of the latest HEADERS or DATA frame in the output, so that END_STREAM can be set on
   * it.
   */
  readonly lastFrame: BufferedFramePosition = { block: undefined, offset: 0, epoch: -1 };

  readonly #handlers: StreamHandlers;
  readonly #queue: StreamQueue;
  readonly #sendQueueBytesMax: number;
  #windowBytes: number;
  readonly #windowBytesMax: number;
  #connection: Http2Connection | undefined;
  #finished = false;

  #waiting: Uint8Array[] = [];
  /**
   * Index of the first chunk in `#waiting` that is not fully sent. `#waitingOffset` counts that
   * chunk's sent bytes.
   */
  #waitingHead = 0;
  #waitingOffset = 0;
  #waitingBytes = 0;
  #needsDrain = false;
  #endRequested = false;
  #endSent = false;
  #awaitsGuard = false;

  #headSeen = false;
  #remoteEnded = false;
  #contentLength = -1;
  #receivedBytes = 0;
  #receiveWindow: number;
  #creditBytes = 0;
  #creditedAtMs = 0;
  #paused = false;
  #held: Buffer[] = [];
  #heldHead = 0;
  #drainScheduled = false;
  #terminal: "end" | TransportError | undefined;
  /**
   * The connection that gets flow-control credit back when buffered bytes are read, even after this
   * stream is detached from it.
   */
  #creditTo: Http2Connection | undefined;

  constructor(options: {
    readonly request: TransportRequest;
    readonly handlers: StreamHandlers;
    readonly queue: StreamQueue;
    readonly sendQueueBytesMax: number;
    readonly windowBytes: number;
    readonly windowBytesMax: number;
  }) {
    this.request = options.request;
    this.#handlers = options.handlers;
    this.#queue = options.queue;
    this.#sendQueueBytesMax = options.sendQueueBytesMax;
    this.#windowBytes = options.windowBytes;
    this.#windowBytesMax = options.windowBytesMax;
    this.#receiveWindow = options.windowBytes;
  }

  /** True once the stream will call none of its callbacks any more. */
  get finished(): boolean {
    return this.#finished;
  }

  get bufferedBytes(): number {
    return this.#waitingBytes;
  }

  // --- the request side -------------------------------------------------------------------------

  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    // Drop the data if the response is complete or the stream is lost, since the peer needs no
    // more.
    if (this.#finished || this.#endRequested || this.#terminal !== undefined) return true;
    if (data instanceof Uint8Array) this.#writeChunk(data);
    else for (const chunk of data) this.#writeChunk(chunk);
    if (this.#waitingBytes > this.#sendQueueBytesMax) this.#overflow();
    if (this.#waitingBytes <= WRITE_HIGH_WATER_BYTES) return true;
    this.#needsDrain = true;
    return false;
  }

  end(): void {
    if (this.#finished || this.#endRequested) return;
    this.#endRequested = true;
    if (this.#waitingBytes === 0 && this.#connection !== undefined) this.#sendEnd(this.#connection);
  }

  reset(): void {
    if (this.#finished) return;
    this.#finished = true;
    const connection = this.#connection;
    if (connection !== undefined) {
      connection.resetStream(this, HTTP2_ERROR.CANCEL);
      this.#detach();
    } else if (this.id === 0) {
      this.#queue.onQueuedReset(this);
    }
    this.#dropHeld();
    this.#dropWaiting();
  }

  /**
   * Starts sending the request body, once a connection has set `id` and `sendWindow` and written
   * the HEADERS frame.
   */
  attach(connection: Http2Connection): void {
    this.#connection = connection;
    this.#creditTo = connection;
    if (this.#waitingBytes > 0) this.pump();
    else if (this.#endRequested) this.#sendEnd(connection);
  }

  /** Sends buffered data, as far as the windows and the output buffer allow. */
  pump(): void {
    const connection = this.#connection;
    if (connection === undefined || this.#waitingBytes === 0 || this.#awaitsGuard) return;
    while (this.#waitingBytes > 0) {
      const chunk = this.#waiting[this.#waitingHead] as Uint8Array;
      const sent = this.#sendChunk(connection, chunk, this.#waitingOffset);
      this.#waitingBytes -= sent;
      this.#waitingOffset += sent;
      if (this.#waitingOffset < chunk.length) break;
      this.#waitingHead += 1;
      this.#waitingOffset = 0;
    }
    if (this.#waitingBytes > 0) {
      this.#parkUnlessWindowClosed(connection);
      return;
    }
    this.#dropWaiting();
    if (this.#endRequested) this.#sendEnd(connection);
    if (this.#needsDrain && !this.#finished) {
      this.#needsDrain = false;
      this.#handlers.onDrain?.();
    }
  }

  holdIfGuarded(): boolean {
    // A stream that both sides have ended needs its last frame, or the peer would keep it open.
    const allowed = this.#endSent && this.#remoteEnded ? undefined : this.request.whenSendable?.();
    if (allowed === undefined) return false;
    this.#awaitsGuard = true;
    void allowed.then(() => {
      this.#awaitsGuard = false;
      this.pump();
    });
    return true;
  }

  takeBack(bytes: Uint8Array): void {
    (this.#creditTo as Http2Connection).sendWindow += bytes.length;
    if (this.#connection === undefined) return;
    const [next, ...rest] = this.#waiting.slice(this.#waitingHead);
    this.#waiting = next ? [bytes, next.subarray(this.#waitingOffset), ...rest] : [bytes];
    this.#waitingHead = 0;
    this.#waitingOffset = 0;
    this.#waitingBytes += bytes.length;
    this.#endSent = false;
    this.sendWindow += bytes.length;
  }

  #writeChunk(chunk: Uint8Array): void {
    let sent = 0;
    const connection = this.#connection;
    if (connection !== undefined && this.#waitingBytes === 0) {
      sent = this.#sendChunk(connection, chunk, 0);
    }
    if (sent === chunk.length) return;
    if (this.#waitingBytes === 0) {
      this.#waitingOffset = sent;
      if (connection !== undefined) this.#parkUnlessWindowClosed(connection);
    }
    this.#waiting.push(chunk);
    this.#waitingBytes += chunk.length - sent;
  }

  /** Writes frames until the chunk, a window or the output buffer is used up (S2). */
  #sendChunk(connection: Http2Connection, chunk: Uint8Array, offset: number): number {
    let start = offset;
    while (start < chunk.length) {
      const allowed = Math.min(
        chunk.length - start,
        this.sendWindow,
        connection.sendCapacityBytes(),
        FRAME_PAYLOAD_BYTES_MAX,
      );
      if (allowed <= 0) break;
      connection.sendData(this, { source: chunk, start, end: start + allowed });
      start += allowed;
    }
    return start - offset;
  }

  /**
   * Queues the stream at the connection for sending, unless the stream's own window is empty. In
   * that case it waits for a WINDOW_UPDATE.
   */
  #parkUnlessWindowClosed(connection: Http2Connection): void {
    if (this.sendWindow > 0) connection.park(this);
  }

  #sendEnd(connection: Http2Connection): void {
    if (this.#endSent) return;
    this.#endSent = true;
    connection.sendEnd(this);
    if (this.#remoteEnded) this.#detach();
  }

  #overflow(): void {
    const message = `Request body waits with more than ${this.#sendQueueBytesMax} bytes`;
    this.abandon(HTTP2_ERROR.CANCEL, new TransportError("SEND_QUEUE_FULL", message));
  }

  #dropWaiting(): void {
    if (this.#waiting.length > 0) this.#waiting = [];
    this.#waitingHead = 0;
    this.#waitingOffset = 0;
    this.#waitingBytes = 0;
  }

  // --- the response side ------------------------------------------------------------------------

  pauseReading(): void {
    this.#paused = true;
  }

  resumeReading(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#scheduleDrain();
  }

  noteOutcome(failure: string | undefined): void {
    this.worker?.noteOutcome(failure);
  }

  /** Follows a smaller initial window of the connection's settings (section 6.9.2). */
  shrinkWindow(bytes: number): void {
    this.#windowBytes -= bytes;
    if (!this.#remoteEnded) this.#credit(0);
  }

  /** Handles a received header block: an interim head, the head or trailers. */
  receiveHead(head: ResponseHead, endStream: boolean): void {
    if (this.#remoteEnded) {
      this.#violate("HEADERS after the end", HTTP2_ERROR.STREAM_CLOSED);
      return;
    }
    if (head.fault !== undefined) {
      this.#violate(head.fault);
      return;
    }
    if (this.#headSeen) {
      if (head.status !== 0 || !endStream) {
        this.#violate("Second response head");
        return;
      }
      this.#handlers.onTrailers?.(head.headers);
      this.#receiveEnd();
      return;
    }
    if (head.status === 0) {
      this.#violate("Response head has no status");
      return;
    }
    if (head.status < 200) {
      if (endStream || head.status === 101) this.#violate(`Odd interim status ${head.status}`);
      return;
    }
    this.#headSeen = true;
    this.#contentLength = head.contentLength;
    this.#handlers.onHead(head.status, head.headers);
    if (endStream && !this.#finished) this.#receiveEnd();
  }

  /**
   * Handles a received DATA frame.
   * @returns bytes that are buffered for later and must not return to the connection's window yet
   */
  receiveData(data: ReceivedDataFrame): number {
    if (!this.#headSeen || this.#remoteEnded) {
      this.#violate("DATA outside of the body", HTTP2_ERROR.STREAM_CLOSED);
      return 0;
    }
    const { chunk } = data;
    this.#receiveWindow -= data.flowBytes;
    if (this.#receiveWindow < 0) {
      this.#violate("DATA exceeds the stream's window", HTTP2_ERROR.FLOW_CONTROL_ERROR);
      return 0;
    }
    this.#receivedBytes += chunk.length;
    if (this.#contentLength >= 0 && this.#receivedBytes > this.#contentLength) {
      this.#violate("Body is longer than its content length");
      return 0;
    }
    let heldBytes = 0;
    if (this.#paused || this.#held.length > 0) {
      if (chunk.length > 0) this.#held.push(Buffer.from(chunk));
      heldBytes = chunk.length;
    } else if (chunk.length > 0) {
      this.#handlers.onData(chunk);
    }
    if (this.#finished) return 0;
    if (data.endStream) this.#receiveEnd();
    else this.#credit(data.flowBytes - heldBytes);
    return heldBytes;
  }

  /** True if this frame is part of a large response that keeps the connection occupied. */
  isReceivingBulk({ flowBytes, endStream }: ReceivedDataFrame): boolean {
    return flowBytes >= BULK_FRAME_BYTES_MIN && !endStream && this.#receivedBytes >= BULK_BYTES_MIN;
  }

  /**
   * Handles RST_STREAM from the peer. If the whole response has already arrived, the reset only
   * means that the rest of the request is not needed, and the stream still ends successfully.
   *
   * ENHANCE_YOUR_CALM before the response head counts as a refusal: peers send it when they are
   * short of memory.
   */
  receiveReset(http2Code: number): void {
    const isRefused =
      http2Code === HTTP2_ERROR.REFUSED_STREAM ||
      (http2Code === HTTP2_ERROR.ENHANCE_YOUR_CALM && !this.#headSeen);
    const message = isRefused
      ? `Peer refused the stream with ${http2ErrorName(http2Code)}`
      : `Peer reset the stream with ${http2ErrorName(http2Code)}`;
    const options = { http2Code, retrySafe: isRefused };
    this.fail(new TransportError(isRefused ? "STREAM_REFUSED" : "STREAM_RESET", message, options));
  }

  /** Handles a GOAWAY that leaves this stream open. */
  receiveGoaway(): void {
    if (!this.#finished) this.#handlers.onLeaving?.();
  }

  /** Fails a stream that is over on the wire. Data that arrived earlier is delivered first. */
  fail(error: TransportError): void {
    this.#detach();
    if (this.#finished || this.#terminal !== undefined) return;
    this.#dropWaiting();
    if (this.#held.length > 0) this.#terminal = error;
    else this.#finish(error);
  }

  #receiveEnd(): void {
    this.#remoteEnded = true;
    if (this.#contentLength >= 0 && this.#receivedBytes !== this.#contentLength) {
      this.#violate("Body is shorter than its content length");
      return;
    }
    if (this.#endSent) this.#detach();
    if (this.#paused || this.#held.length > 0) this.#terminal = "end";
    else this.#finish("end");
  }

  #finish(terminal: "end" | TransportError): void {
    this.#finished = true;
    if (terminal !== "end") {
      this.#handlers.onError(terminal);
      return;
    }
    this.#handlers.onEnd();
    const connection = this.#connection;
    if (connection === undefined) return;
    // The response is complete: no peer waits for the rest of the request.
    this.#endSent = true;
    if (this.#waitingBytes === 0) connection.sendEnd(this);
    else connection.resetStream(this, HTTP2_ERROR.CANCEL);
    this.#dropWaiting();
    this.#detach();
  }

  /** Resets the stream after a protocol violation that affects only this stream (section 5.4.2). */
  violate(http2Code: number, message: string): void {
    this.#violate(message, http2Code);
  }

  #violate(message: string, http2Code: number = HTTP2_ERROR.PROTOCOL_ERROR): void {
    this.abandon(http2Code, new TransportError("PROTOCOL_ERROR", message, { http2Code }));
  }

  /** Resets the stream, and reports the error through `onError`. */
  abandon(http2Code: number, error: TransportError): void {
    this.#connection?.resetStream(this, http2Code);
    if (this.id === 0) this.#queue.onQueuedReset(this);
    // The error is delivered on a later tick, since this may run inside the user's call of `write`.
    if (this.#finished || this.#terminal !== undefined) {
      this.#detach();
      return;
    }
    this.#detach();
    this.#dropWaiting();
    this.#terminal = error;
    this.#scheduleDrain();
  }

  #scheduleDrain(): void {
    if (this.#drainScheduled || this.#finished) return;
    if (this.#held.length === 0 && this.#terminal === undefined) return;
    this.#drainScheduled = true;
    process.nextTick(drainHeld, this);
  }

  /** Delivers what was held while reading was paused. */
  drain(): void {
    this.#drainScheduled = false;
    while (!this.#paused && !this.#finished && this.#held.length > 0) {
      const chunk = this.#held[this.#heldHead] as Buffer;
      this.#heldHead += 1;
      if (this.#heldHead === this.#held.length) this.#clearHeld();
      this.#handlers.onData(chunk);
      this.#creditTo?.releaseHeld(chunk.length);
      if (!this.#finished && !this.#remoteEnded) this.#credit(chunk.length);
    }
    if (this.#finished || this.#terminal === undefined || this.#held.length > 0) return;
    if (this.#paused && this.#terminal === "end") return;
    this.#finish(this.#terminal);
  }

  /** Returns bytes to the stream's window, half a window at a time (S3). */
  #credit(bytes: number): void {
    this.#creditBytes += bytes;
    if (this.#creditBytes * 2 < this.#windowBytes || this.#connection === undefined) return;
    const { heardAtMs, roundTripMs } = this.#connection.path;
    const grownBytes = nextReceiveWindowBytes(this.#windowBytes, {
      elapsedMs: heardAtMs - this.#creditedAtMs,
      roundTripMs,
      bytesMax: this.#windowBytesMax,
    });
    const increment = this.#creditBytes + grownBytes - this.#windowBytes;
    this.#connection.sendWindowUpdate(this.id, increment);
    this.#receiveWindow += increment;
    this.#windowBytes = grownBytes;
    this.#creditedAtMs = heardAtMs;
    this.#creditBytes = 0;
  }

  #dropHeld(): void {
    for (let i = this.#heldHead; i < this.#held.length; i += 1) {
      this.#creditTo?.releaseHeld(this.#held[i]?.length ?? 0);
    }
    this.#clearHeld();
  }

  #clearHeld(): void {
    this.#held = [];
    this.#heldHead = 0;
  }

  /** Frees the slot on the connection. */
  #detach(): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    this.#connection = undefined;
    connection.removeStream(this);
  }
}

function drainHeld(stream: Http2Stream): void {
  stream.drain();
}
