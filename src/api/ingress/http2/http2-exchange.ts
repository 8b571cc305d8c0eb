import { Abandonable } from "#base/abandonable";
import type { FramePlace } from "#platform/http2/output-buffer";
import { FRAME_PAYLOAD_BYTES_MAX, HTTP2_ERROR } from "#platform/http2/protocol";
import type { ConnectionFacts } from "#platform/listener/connection-facts";
import {
  EMPTY_BODY,
  type IngressResponse,
  type ServerExchange,
} from "#platform/listener/server-exchange";
import {
  type PartSink,
  type StreamedResponse,
  sendParts,
} from "#platform/listener/streamed-response";
import { announcedLength } from "../transport/announced-length.ts";
import { BodyCollector } from "../transport/body-collector.ts";
import { expectsContinue } from "../transport/request-fields.ts";
import type { Http2Connection } from "./http2-connection.ts";
import type { RequestHead } from "./request-head.ts";

/** Bytes that a client may send on one stream before it has to wait for the window. */
export const STREAM_WINDOW_BYTES = 1_048_576;

const NO_TRAILERS: readonly string[] = [];

/** One stream of a connection: a request and its response. */
export class Http2Exchange extends Abandonable implements ServerExchange, PartSink {
  readonly httpVersion = 2;
  readonly id: number;
  /** What the client lets us send on this stream; may be negative (RFC 9113, 6.9.2). */
  sendWindow: number;
  /** True while the connection has this stream on its list of waiting senders. */
  isParked = false;
  /** Where the latest HEADERS or DATA frame lies, so that END_STREAM can ride on it. */
  readonly lastFrame: FramePlace = { block: undefined, offset: 0, epoch: -1 };

  readonly #owner: Http2Connection;
  readonly #head: RequestHead;
  readonly #body: BodyCollector;
  #isAnswered = false;
  #isOver = false;

  #receivedBytes = 0;
  #receiveWindow = STREAM_WINDOW_BYTES;
  #isBodyWanted = false;
  #isRequestEnded = false;
  /** The body is read in parts: the window is given back as they are taken. */
  #isReadInParts = false;
  /** When something last arrived, or left, while the client was waited for. */
  #movedAtMs: number;

  /** What waits for a window, or for the socket. */
  #waiting: Uint8Array = EMPTY_BODY;
  #waitingOffset = 0;
  #endsWithWaiting = false;
  #trailers: readonly string[] = NO_TRAILERS;
  #onRoom: (() => void) | undefined;
  /** Part of the budget of unread answers that this one takes. */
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
    this.#head = start.head;
    this.#body = new BodyCollector(owner.bodies);
    this.#movedAtMs = owner.nowMs();
  }

  get method(): string {
    return this.#head.method;
  }

  get target(): string {
    return this.#head.target;
  }

  get headers(): readonly string[] {
    return this.#head.headers;
  }

  get contentLength(): number | undefined {
    return this.#head.contentLength;
  }

  get connection(): ConnectionFacts {
    return this.#owner.facts;
  }

  /** Nothing can be read or sent any more. */
  get isOver(): boolean {
    return this.#isOver;
  }

  get isRequestEnded(): boolean {
    return this.#isRequestEnded;
  }

  /** Aborts when the client has left. */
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

  /** Some clients ask before they send a large body, and wait a second for the answer. */
  #sendContinue(): void {
    if (this.#isRequestEnded || this.#receivedBytes > 0 || this.#isOver) return;
    if (expectsContinue(this.headers)) this.#owner.sendContinue(this);
  }

  /** A DATA frame arrived; `chunk` is valid only during the call. */
  receiveData(chunk: Buffer, flowBytes: number): void {
    if (this.#isRequestEnded) {
      this.#owner.violate(this, HTTP2_ERROR.STREAM_CLOSED);
      return;
    }
    this.#receiveWindow -= flowBytes;
    if (this.#receiveWindow < 0) {
      this.#owner.violate(this, HTTP2_ERROR.FLOW_CONTROL_ERROR);
      return;
    }
    this.#receivedBytes += chunk.length;
    if (this.#receivedBytes > (this.contentLength ?? Number.POSITIVE_INFINITY)) {
      this.#owner.violate(this, HTTP2_ERROR.PROTOCOL_ERROR);
      return;
    }
    if (chunk.length > 0) {
      this.#movedAtMs = this.#owner.nowMs();
      this.#body.add(Buffer.from(chunk));
    }
    if (!this.#isReadInParts) this.#returnWindow();
  }

  #returnWindow(): void {
    const usedBytes = STREAM_WINDOW_BYTES - this.#receiveWindow;
    if (usedBytes * 2 < STREAM_WINDOW_BYTES || this.#isRequestEnded) return;
    this.#receiveWindow = STREAM_WINDOW_BYTES;
    this.#owner.sendWindowUpdate(this.id, usedBytes);
  }

  /** The client has said all. */
  receiveEnd(): void {
    if (this.#isRequestEnded) {
      this.#owner.violate(this, HTTP2_ERROR.STREAM_CLOSED);
      return;
    }
    this.#isRequestEnded = true;
    if (this.#receivedBytes === (this.contentLength ?? this.#receivedBytes)) this.#body.end();
    else this.#owner.violate(this, HTTP2_ERROR.PROTOCOL_ERROR);
  }

  // --- the response -----------------------------------------------------------------------------

  respond(response: IngressResponse): void {
    if (this.#isAnswered || this.#isOver) return;
    const { status, body } = response;
    if (response.trailers !== undefined) this.#trailers = response.trailers;
    this.#begin(response, announcedLength(response));
    if (body.length > 0 && this.#mayHaveBody(status)) this.#write(body, true);
    else this.#end();
  }

  async stream(response: StreamedResponse): Promise<void> {
    if (this.#isAnswered || this.#isOver) return;
    this.#begin(response, undefined);
    try {
      if (this.#mayHaveBody(response.status)) await sendParts(response, this);
      if (this.#isOver) return;
      this.#trailers = response.trailers?.() ?? NO_TRAILERS;
      this.#end();
    } catch (error) {
      // The client must not take the beginning for the whole.
      if (!this.#isOver) this.#owner.violate(this, HTTP2_ERROR.INTERNAL_ERROR);
      throw error;
    }
  }

  /** Resolves when the client has made room for it all, or has left. */
  send(part: Uint8Array): Promise<void> | undefined {
    this.#write(part, false);
    if (this.#waiting.length === 0 || this.#isOver) return undefined;
    return new Promise((resolve) => {
      this.#onRoom = resolve;
    });
  }

  /** Sends what waits, as far as windows and socket allow. */
  pump(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    while (this.#waitingOffset < waiting.length) {
      const start = this.#waitingOffset;
      const roomBytes = Math.min(this.sendWindow, this.#owner.sendRoomBytes());
      const bytes = Math.min(waiting.length - start, roomBytes, FRAME_PAYLOAD_BYTES_MAX);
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
    this.#onRoom?.();
  }

  /** The stream is over, by whatever end. */
  close(): void {
    this.#isOver = true;
    this.#waiting = EMPTY_BODY;
    this.#countUnread(0);
    this.#body.discard();
    this.#client?.abort();
    this.#onRoom?.();
    if (!this.#isAnswered) this.abandon();
  }

  /** What the client has kept waiting since when, if anything. */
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
    this.#waiting = bytes;
    this.#waitingOffset = 0;
    this.#endsWithWaiting = isEnd;
    this.pump();
  }

  /** With its own window open, the stream waits for the connection; else for WINDOW_UPDATE. */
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
