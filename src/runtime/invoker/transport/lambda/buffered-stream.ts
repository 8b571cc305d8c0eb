/**
 * A stream that sends its request only when that is complete, and receives its response in one
 * piece.
 */
import type { FetchedResponse } from "../fetch-once.ts";
import type { RequestStream, SendGuard, StreamHandlers, TransportError } from "../transport.ts";

/**
 * The size of the parts in which a response is delivered, so that its reader can pause between
 * them.
 */
const CHUNK_BYTES = 256 * 1024;

export interface BufferedStreamOptions {
  readonly handlers: StreamHandlers;
  readonly whenSendable: SendGuard | undefined;
  /** The size above which `exchange` is sure to refuse a request, so that buffering can stop. */
  readonly bytesMax: number;
  /**
   * Sends the whole request and resolves with the whole response. Rejects with a `TransportError`.
   */
  exchange(body: Buffer): Promise<FetchedResponse>;
  onOver(): void;
}

export class BufferedStream implements RequestStream {
  /** The size of the request, which stays in memory until the function has responded. */
  bufferedBytes = 0;
  /**
   * True while the function may be running, during which its steps are invisible. The transport
   * sets it.
   */
  hidesSteps = false;
  /** True while Lambda may have the request and has not throttled it. The transport sets it. */
  isSent = false;
  readonly #parts: BufferedStreamOptions;
  readonly #abandon = new AbortController();
  /** The request body that was written so far. Undefined once the request has ended. */
  #written: Uint8Array[] | undefined = [];
  /** The part of the response that is not delivered yet. */
  #unread: Uint8Array | undefined;
  #isPaused = false;
  #isOver = false;

  constructor(parts: BufferedStreamOptions) {
    this.#parts = parts;
  }

  /** Aborted when the response is no longer wanted. */
  get signal(): AbortSignal {
    return this.#abandon.signal;
  }

  get whenSendable(): SendGuard | undefined {
    return this.#parts.whenSendable;
  }

  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    if (this.#written === undefined) return true;
    for (const chunk of data instanceof Uint8Array ? [data] : data) {
      this.#written.push(chunk);
      this.bufferedBytes += chunk.length;
    }
    if (this.bufferedBytes <= this.#parts.bytesMax) return true;
    // The body is already too large to send. Stop buffering and end the request, so that `exchange`
    // refuses it.
    this.end();
    return false;
  }

  end(): void {
    if (this.#written === undefined) return;
    const body = Buffer.concat(this.#written);
    this.#written = undefined;
    this.#parts.exchange(body).then(
      (response) => this.#respond(response),
      (error: TransportError) => this.fail(error),
    );
  }

  reset(): void {
    if (this.#finish()) this.#abandon.abort();
  }

  fail(error: TransportError): void {
    if (this.#isOver) return;
    this.reset();
    this.#parts.handlers.onError(error);
  }

  pauseReading(): void {
    this.#isPaused = true;
  }

  resumeReading(): void {
    this.#isPaused = false;
    process.nextTick(() => this.#deliver());
  }

  #respond({ status, headers, body }: FetchedResponse): void {
    if (this.#isOver) return;
    this.#unread = body;
    this.bufferedBytes = 0;
    this.hidesSteps = false;
    this.#parts.handlers.onHead(status, headers);
    this.#deliver();
  }

  #deliver(): void {
    const { handlers } = this.#parts;
    while (this.#unread !== undefined && !this.#isPaused) {
      const chunk = this.#unread.subarray(0, CHUNK_BYTES);
      this.#unread = this.#unread.subarray(chunk.length);
      if (chunk.length > 0) handlers.onData(chunk);
      else if (this.#finish()) handlers.onEnd();
    }
  }

  /** Marks the stream as ended and frees its buffers. Returns false if it had already ended. */
  #finish(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#written = undefined;
    this.#unread = undefined;
    this.#parts.onOver();
    return true;
  }
}
