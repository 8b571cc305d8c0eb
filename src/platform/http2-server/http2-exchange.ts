import { Abandonable } from "#base/abandonable";
import type { BufferedFramePosition } from "#http2/output-buffer";
import { FRAME_PAYLOAD_BYTES_MAX, HTTP2_ERROR } from "#http2/protocol";
import type { GuardedStream } from "#http2/unwritten-data";
import { BodyCollector } from "#platform/listener/body-collector";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import {
  EMPTY_BODY,
  type IngressResponse,
  type ServerExchange,
} from "#platform/listener/server-exchange";
import {
  type ResponseGuard,
  type ResponsePartSink,
  type StreamedResponse,
  sendResponseParts,
} from "#platform/listener/streamed-response";
import { http2ContentLengthOf } from "./announced-length.ts";
import type { Http2Connection } from "./http2-connection.ts";
import { expectsContinue } from "./request-fields.ts";
import type { RequestHead } from "./request-head.ts";

/** Bytes that a client may send on one stream before it has to wait for the window. */
export const STREAM_WINDOW_BYTES = 1_048_576;

const NO_TRAILERS: readonly string[] = [];

/** One stream of a connection: a request and its response. */
export class Http2Exchange
  extends Abandonable
  implements ServerExchange, ResponsePartSink, GuardedStream
{
  readonly httpVersion = 2;
  readonly id: number;
  /**
   * Bytes that the client allows us to send on this stream. It may be negative (RFC 9113, 6.9.2).
   */
  sendWindow: number;
  /** True while the connection has this stream on its list of waiting senders. */
  isParked = false;
  /**
   * The position of the latest HEADERS or DATA frame in the output, so that END_STREAM can be set
   * on it.
   */
  readonly lastFrame: BufferedFramePosition = { block: undefined, offset: 0, epoch: -1 };
  readonly head: RequestHead;
  /** This is called once when the stream closes, however it ended. */
  onClosed: (() => void) | undefined;

  readonly #owner: Http2Connection;
  readonly #body: BodyCollector;
  #isAnswered = false;
  #isOver = false;

  #receivedBytes = 0;
  #receiveWindow = STREAM_WINDOW_BYTES;
  #isBodyWanted = false;
  #isRequestEnded = false;
  /**
   * True if the route reads the body in parts. The window then reopens only as it consumes them.
   */
  #isReadInParts = false;
  /** The last time at which receiving or sending made progress. Timeouts count from it. */
  #movedAtMs: number;

  /** Response bytes that wait for a flow-control window or for the socket. */
  #waiting: Uint8Array = EMPTY_BODY;
  #waitingOffset = 0;
  #endsWithWaiting = false;
  #trailers: readonly string[] = NO_TRAILERS;
  #onDrain: (() => void) | undefined;
  #guard: ResponseGuard | undefined;
  #awaitsGuard = false;
  /** This stream's share of the budget for responses that clients have not read yet. */
  #unreadBytes = 0;
  #client: AbortController | undefined;

  constructor(
    owner: Http2Connection,
    start: { readonly id: number; readonly head: RequestHead; readonly sendWindow: number },
  ) {
    super();
    this.#owner = owner;
    this.id = start.id;
    this.sendWindow = start.sendWindow;
    this.head = start.head;
    this.#body = new BodyCollector(owner.bodies, owner.bodies.budgetOf?.(start.head.target));
    this.#movedAtMs = owner.nowMs();
  }

  get method(): string {
    return this.head.method;
  }

  get target(): string {
    return this.head.target;
  }

  get headers(): readonly string[] {
    return this.head.headers;
  }

  get contentLength(): number | undefined {
    return this.head.contentLength;
  }

  get connection(): ConnectionInfo {
    const { connectionInfo } = this.#owner;
    if (connectionInfo === undefined) throw new Error("No port of a node has this connection");
    return connectionInfo;
  }

  /** True once the stream is closed in both directions. */
  get isOver(): boolean {
    return this.#isOver;
  }

  get isRequestEnded(): boolean {
    return this.#isRequestEnded;
  }

  get isGuarded(): boolean {
    return this.#guard !== undefined;
  }

  /** Aborts when the stream closes, for example because the client disconnected. */
  get signal(): AbortSignal {
    this.#client ??= new AbortController();
    if (this.#isOver) this.#client.abort();
    return this.#client.signal;
  }

  // --- the request ------------------------------------------------------------------------------

  readBody(bytesMax?: number): Uint8Array | Promise<Uint8Array> {
    this.#isBodyWanted = true;
    this.#movedAtMs = this.#owner.nowMs();
    this.#sendContinue();
    return this.#body.read(bytesMax);
  }

  readParts(): AsyncIterable<Uint8Array> {
    this.#isReadInParts = true;
    this.#sendContinue();
    return this.#body.parts(() => this.#returnWindow());
  }

  /**
   * Sends `100 Continue` if the client expects it. Some clients request it before a large body, and
   * wait a second for the reply.
   */
  #sendContinue(): void {
    if (this.#isRequestEnded || this.#receivedBytes > 0 || this.#isOver) return;
    if (expectsContinue(this.headers)) this.#owner.sendContinue(this);
  }

  /**
   * Adds a DATA frame to the request body, after checking it against the window and Content-Length.
   * `chunk` is valid only during the call.
   */
  receiveData(chunk: Buffer, flowBytes: number): void {
    if (this.#isRequestEnded) {
      this.#owner.resetStream(this, HTTP2_ERROR.STREAM_CLOSED);
      return;
    }
    this.#receiveWindow -= flowBytes;
    if (this.#receiveWindow < 0) {
      this.#owner.resetStream(this, HTTP2_ERROR.FLOW_CONTROL_ERROR);
      return;
    }
    this.#receivedBytes += chunk.length;
    if (this.#receivedBytes > (this.contentLength ?? Number.POSITIVE_INFINITY)) {
      this.#owner.resetStream(this, HTTP2_ERROR.PROTOCOL_ERROR);
      return;
    }
    if (chunk.length > 0) {
      this.#movedAtMs = this.#owner.nowMs();
      this.#body.add(this.#isReadInParts ? this.#owner.keep(chunk) : Buffer.from(chunk));
    }
    if (!this.#isReadInParts) this.#returnWindow();
  }

  #returnWindow(): void {
    const usedBytes = STREAM_WINDOW_BYTES - this.#receiveWindow;
    if (usedBytes * 2 < STREAM_WINDOW_BYTES || this.#isRequestEnded) return;
    this.#receiveWindow = STREAM_WINDOW_BYTES;
    this.#owner.sendWindowUpdate(this.id, usedBytes);
  }

  /**
   * Completes the request body, or resets the stream if the body's length differs from
   * Content-Length. Called when the client has sent its whole request.
   */
  receiveEnd(): void {
    if (this.#isRequestEnded) {
      this.#owner.resetStream(this, HTTP2_ERROR.STREAM_CLOSED);
      return;
    }
    this.#isRequestEnded = true;
    if (this.#receivedBytes === (this.contentLength ?? this.#receivedBytes)) this.#body.end();
    else this.#owner.resetStream(this, HTTP2_ERROR.PROTOCOL_ERROR);
  }

  // --- the response -----------------------------------------------------------------------------

  respond(response: IngressResponse): void {
    if (this.#isAnswered || this.#isOver) return;
    const { status, body } = response;
    if (response.trailers !== undefined) this.#trailers = response.trailers;
    this.#begin(response, http2ContentLengthOf(response));
    if (body.length > 0 && this.#mayHaveBody(status)) this.#write(body, true);
    else this.#end();
  }

  async stream(response: StreamedResponse): Promise<void> {
    if (this.#isAnswered || this.#isOver) return;
    this.#guard = response.whenSendable;
    this.#begin(response, undefined);
    try {
      if (this.#mayHaveBody(response.status)) await sendResponseParts(response, this);
      if (this.#isOver) return;
      this.#trailers = response.trailers?.() ?? NO_TRAILERS;
      if (this.#waiting.length > 0) this.#endsWithWaiting = true;
      else this.#end();
    } catch (error) {
      // Reset the stream, so that the client cannot mistake a partial response for a complete one.
      if (!this.#isOver) this.#owner.resetStream(this, HTTP2_ERROR.INTERNAL_ERROR);
      throw error;
    }
  }

  /**
   * Sends the head of a response whose parts the caller pushes with `send`, one at a time. Returns
   * whether the response may have a body.
   */
  beginResponse(status: number, headers: readonly string[]): boolean {
    if (!this.#isAnswered && !this.#isOver) this.#begin({ status, headers }, undefined);
    return this.#mayHaveBody(status);
  }

  /** Ends the response of `beginResponse`. Its last part must have been sent. */
  endResponse(): void {
    if (!this.#isOver) this.#end();
  }

  /**
   * Sends a part. If flow control holds it back, returns a promise that resolves when it is sent or
   * the client has gone.
   */
  send(part: Uint8Array): Promise<void> | undefined {
    this.#write(part, false);
    if (this.#waiting.length === 0 || this.#isOver) return undefined;
    return new Promise((resolve) => {
      this.#onDrain = resolve;
    });
  }

  /** Sends pending bytes, as far as the windows and the socket allow. */
  pump(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0 || this.#awaitsGuard) return;
    while (this.#waitingOffset < waiting.length) {
      const start = this.#waitingOffset;
      const capacityBytes = Math.min(this.sendWindow, this.#owner.sendCapacityBytes());
      const bytes = Math.min(waiting.length - start, capacityBytes, FRAME_PAYLOAD_BYTES_MAX);
      if (bytes <= 0) {
        this.#wait();
        return;
      }
      this.#owner.sendData(this, { source: waiting, start, end: start + bytes });
      this.#waitingOffset += bytes;
    }
    this.#waiting = EMPTY_BODY;
    this.#countUnread(0);
    if (this.#endsWithWaiting) this.#end();
    this.#onDrain?.();
  }

  holdIfGuarded(): boolean {
    const allowed = this.#guard?.(this.#waiting.length > 0);
    if (allowed === undefined) return false;
    this.#awaitsGuard = true;
    void allowed.then((isFresh) => {
      this.#awaitsGuard = false;
      if (isFresh) this.pump();
      else if (!this.#isOver) this.#owner.resetStream(this, HTTP2_ERROR.CANCEL);
    });
    return true;
  }

  takeBack(bytes: Uint8Array): void {
    this.#owner.refundWindow(bytes.length);
    if (this.#isOver) return;
    this.sendWindow += bytes.length;
    this.#waiting = Buffer.concat([bytes, this.#waiting.subarray(this.#waitingOffset)]);
    this.#waitingOffset = 0;
    this.#wait();
  }

  /** Frees the stream's resources, however it ended. */
  close(): void {
    this.#isOver = true;
    this.#waiting = EMPTY_BODY;
    this.#countUnread(0);
    this.#body.discard();
    this.#client?.abort();
    this.#onDrain?.();
    if (!this.#isAnswered) this.abandon();
    this.onClosed?.();
  }

  /**
   * Tells whether the stream is waiting for the client to send the body or to read the response,
   * and since when. Undefined if it waits for neither.
   */
  get wait(): { readonly kind: "body" | "drain"; readonly sinceMs: number } | undefined {
    const sinceMs = this.#movedAtMs;
    if (this.#waiting.length > 0) return { kind: "drain", sinceMs };
    const isReceiving = this.#isBodyWanted && !this.#isRequestEnded && !this.#isAnswered;
    return isReceiving ? { kind: "body", sinceMs } : undefined;
  }

  #begin(
    response: { readonly status: number; readonly headers: readonly string[] },
    bodyLength: number | undefined,
  ): void {
    this.#isAnswered = true;
    this.#owner.sendHead(this, response, bodyLength);
    if (!this.#isReadInParts) this.#body.discard();
  }

  #end(): void {
    if (this.#trailers.length > 0) this.#owner.sendTrailers(this, this.#trailers);
    this.#owner.endStream(this);
  }

  #mayHaveBody(status: number): boolean {
    return this.method !== "HEAD" && status !== 204 && status !== 304;
  }

  #write(bytes: Uint8Array, isEnd: boolean): void {
    // Only bytes that were taken back can still wait when the next part comes.
    const isAlone = this.#waiting.length === 0;
    this.#waiting = isAlone ? bytes : Buffer.concat([this.#waiting, bytes]);
    if (isAlone) this.#waitingOffset = 0;
    this.#endsWithWaiting = isEnd;
    this.pump();
  }

  /**
   * Suspends a response that cannot be sent in full yet. If the stream's own window is exhausted, a
   * WINDOW_UPDATE resumes it. Otherwise it queues for the connection's window or socket.
   */
  #wait(): void {
    const restBytes = this.#waiting.length - this.#waitingOffset;
    if (restBytes !== this.#unreadBytes) this.#movedAtMs = this.#owner.nowMs();
    this.#countUnread(restBytes);
    if (this.sendWindow > 0) this.#owner.park(this);
  }

  #countUnread(bytes: number): void {
    if (bytes === this.#unreadBytes) return;
    this.#owner.answers.hold(bytes - this.#unreadBytes);
    this.#unreadBytes = bytes;
  }
}
