/**
 * Resends a request that the peer has certainly not processed: a refused stream, a GOAWAY that
 * excludes it, or a reused connection that was closing. This is invisible to callers.
 *
 * Servers refuse streams when they are briefly full or about to stop. Nothing ran, so that must not
 * cost an attempt. To allow resending, a stream keeps the written data until the peer responds.
 */

import { backoffMs } from "#async/backoff";
import { systemScheduler } from "#async/timers";
import type { ScheduledCall } from "#base/clock";
import {
  type RequestStream,
  type ResponseHeaders,
  type StreamHandlers,
  type Transport,
  TransportError,
  type TransportErrorCode,
  type TransportRequest,
  type TransportStats,
} from "./transport.ts";
import { TRANSPORT_DEFAULTS, WRITE_HIGH_WATER_BYTES } from "./transport-options.ts";

/**
 * Once the peer has taken this many bytes of a request, the copy kept for a resend is dropped. A
 * peer that refuses a request does so before reading that much.
 */
const TAKEN_BYTES_MIN = 2 * 1024 * 1024;
/**
 * The most resends of one request. The first is immediate. Later ones back off, for about 14 s in
 * total.
 */
const REPETITIONS_MAX = 20;
const BACKOFF = { firstMs: 10, maxMs: 1000 };

/**
 * Errors from a server that was reached but did not take the request. Other errors mean that none
 * was reached.
 */
const REFUSALS: ReadonlySet<TransportErrorCode> = new Set([
  "ALPN_MISMATCH",
  "CONNECTION_LOST",
  "GOAWAY",
  "PROXY_REFUSED",
  "STREAM_REFUSED",
]);

export class ResendingTransport implements Transport {
  readonly keptBytesMax: number;
  readonly #inner: Transport;
  readonly #pausing = new Set<ResendableStream>();
  #keptBytes = 0;

  constructor(inner: Transport, keptBytesMax = TRANSPORT_DEFAULTS.resendBytesMax) {
    this.#inner = inner;
    this.keptBytesMax = keptBytesMax;
  }

  open(request: TransportRequest, handlers: StreamHandlers): RequestStream {
    return new ResendableStream(this, request, handlers);
  }

  async close(): Promise<void> {
    const closing = this.#inner.close();
    const error = new TransportError("TRANSPORT_CLOSED", "Transport is closed");
    for (const stream of [...this.#pausing]) stream.fail(error);
    await closing;
  }

  stats(): TransportStats {
    const stats = this.#inner.stats();
    return { ...stats, streamsQueued: stats.streamsQueued + this.#pausing.size };
  }

  // --- for streams ------------------------------------------------------------------------------

  openInner(request: TransportRequest, handlers: StreamHandlers): RequestStream {
    return this.#inner.open(request, handlers);
  }

  /** Reserves memory to buffer a request for a resend; returns false if the budget is used up. */
  keep(bytes: number): boolean {
    if (this.#keptBytes + bytes > this.keptBytesMax) return false;
    this.#keptBytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.#keptBytes -= bytes;
  }

  notePause(stream: ResendableStream, isPausing: boolean): void {
    if (isPausing) this.#pausing.add(stream);
    else this.#pausing.delete(stream);
  }
}

/** One request, over as many streams as it takes until one is accepted. */
class ResendableStream implements RequestStream, StreamHandlers {
  readonly #owner: ResendingTransport;
  readonly #request: TransportRequest;
  readonly #handlers: StreamHandlers;
  /** The stream in use. Undefined while the request waits to be resent. */
  #inner: RequestStream | undefined;
  /** All written data, for resending. Undefined once it is no longer needed or was too large. */
  #kept: Uint8Array[] | undefined = [];
  #keptBytes = 0;
  #repetitions = 0;
  /** True once a connection has closed under the request, which may have crashed its worker. */
  #wasLost = false;
  #pause: ScheduledCall | undefined;
  #needsDrain = false;
  #isEnded = false;
  #isReadingPaused = false;
  /** True if the worker is leaving, and may still refuse the request with its second GOAWAY. */
  #isLeaving = false;

  constructor(owner: ResendingTransport, request: TransportRequest, handlers: StreamHandlers) {
    this.#owner = owner;
    this.#request = request;
    this.#handlers = handlers;
    this.#inner = owner.openInner(request, this);
  }

  get bufferedBytes(): number {
    return this.#inner?.bufferedBytes ?? this.#keptBytes;
  }

  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    if (this.#keptBytes - this.bufferedBytes >= TAKEN_BYTES_MIN) this.#forget();
    if (this.#kept !== undefined && !this.#isEnded) this.#keep(data);
    const isFlowing =
      this.#inner?.write(data) ??
      (this.#pause === undefined || this.#keptBytes <= WRITE_HIGH_WATER_BYTES);
    if (!isFlowing) this.#needsDrain = true;
    return isFlowing;
  }

  end(): void {
    this.#isEnded = true;
    this.#inner?.end();
  }

  reset(): void {
    this.#isLeaving = false;
    this.#endPause();
    this.#forget();
    this.#inner?.reset();
  }

  pauseReading(): void {
    this.#isReadingPaused = true;
    this.#inner?.pauseReading();
  }

  resumeReading(): void {
    this.#isReadingPaused = false;
    this.#inner?.resumeReading();
  }

  noteOutcome(failure: string | undefined): void {
    this.#inner?.noteOutcome?.(failure);
  }

  onHead(status: number, headers: ResponseHeaders): void {
    this.#forget();
    this.#handlers.onHead(status, headers);
    if (this.#isLeaving) this.onLeaving();
  }

  onLeaving(): void {
    this.#isLeaving = this.#kept !== undefined;
    if (!this.#isLeaving) this.#handlers.onLeaving?.();
  }

  onData(chunk: Uint8Array): void {
    this.#handlers.onData(chunk);
  }

  onEnd(): void {
    this.#handlers.onEnd();
  }

  onDrain(): void {
    this.#needsDrain = false;
    this.#handlers.onDrain?.();
  }

  onError(error: TransportError): void {
    const isRefused = error.retrySafe && REFUSALS.has(error.code);
    if (!isRefused || this.#kept === undefined || this.#repetitions >= REPETITIONS_MAX) {
      const { code, message, cause } = error;
      const hidesLoss = this.#wasLost && code === "CONNECT_FAILED";
      this.fail(hidesLoss ? new TransportError(code, message, { cause }) : error);
      return;
    }
    this.#wasLost ||= error.code === "CONNECTION_LOST";
    if (error.code === "STREAM_REFUSED") this.noteOutcome(error.message);
    this.#repetitions += 1;
    this.#isLeaving = false;
    this.#inner = undefined;
    const pauseMs = this.#repetitions === 1 ? 0 : backoffMs(BACKOFF, this.#repetitions - 2);
    this.#owner.notePause(this, true);
    this.#pause = systemScheduler.after(pauseMs, () => this.#repeat());
  }

  /** Fails the request without resending it. */
  fail(error: TransportError): void {
    this.#endPause();
    this.#forget();
    this.#handlers.onError(error);
  }

  #repeat(): void {
    this.#endPause();
    const inner = this.#owner.openInner(this.#request, this);
    this.#inner = inner;
    if (this.#isReadingPaused) inner.pauseReading();
    const isFlowing = inner.write(this.#kept ?? []);
    if (this.#isEnded) inner.end();
    // Call `onDrain` only if the inner stream took all data without backpressure. Otherwise the
    // inner stream calls it later.
    if (this.#needsDrain && isFlowing) this.onDrain();
  }

  #keep(data: Uint8Array | readonly Uint8Array[]): void {
    const kept = this.#kept as Uint8Array[];
    let bytes = 0;
    if (data instanceof Uint8Array) {
      kept.push(data);
      bytes = data.length;
    } else {
      for (const chunk of data) {
        kept.push(chunk);
        bytes += chunk.length;
      }
    }
    if (this.#owner.keep(bytes)) {
      this.#keptBytes += bytes;
      return;
    }
    this.#forget();
    // The buffer for resending was dropped for lack of memory. If the request is waiting to be
    // resent, that was the only copy of its data, so the request must fail.
    if (this.#pause !== undefined) {
      const { keptBytesMax } = this.#owner;
      const message = `Requests that wait to be sent again have more than ${keptBytesMax} bytes`;
      const error = new TransportError("SEND_QUEUE_FULL", message);
      process.nextTick(() => this.#failIfPausing(error));
    }
  }

  #failIfPausing(error: TransportError): void {
    if (this.#pause !== undefined) this.fail(error);
  }

  #forget(): void {
    if (this.#kept === undefined) return;
    this.#kept = undefined;
    this.#owner.release(this.#keptBytes);
    this.#keptBytes = 0;
  }

  #endPause(): void {
    if (this.#pause === undefined) return;
    this.#pause.cancel();
    this.#pause = undefined;
    this.#owner.notePause(this, false);
  }
}
