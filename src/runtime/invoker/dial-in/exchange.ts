/** A request to handlers that have dialled in, from when it is made to the end of its response. */
import {
  type RequestStream,
  type StreamHandlers,
  TransportError,
  type TransportRequest,
} from "../transport/transport.ts";
import { WRITE_HIGH_WATER_BYTES } from "../transport/transport-options.ts";
import type { Worker } from "../transport/workers/worker.ts";
import {
  type DialInPart,
  headerPairsOfDialInHead,
  RECEIPT_HEADER,
  RECEIVED_STATUS,
  toDialInHeaders,
} from "./part.ts";

/** Node's HTTP/2 server cannot hold back a part that it has taken, so parts are small. */
const PART_BYTES_MAX = 64 * 1024;

/**
 * One request and its response. It waits for a stream from the handlers, and is then sent over it.
 */
export class DialInExchange implements RequestStream {
  /** The process that has taken the request. */
  process: { readonly worker: Worker; isLeaving: boolean } | undefined;
  /** True if the process has gone before its response was complete. */
  isLost = false;
  readonly #handlers: StreamHandlers;
  readonly #onOver: () => void;
  readonly #onReceived: TransportRequest["onReceived"];
  readonly #whenSendable: TransportRequest["whenSendable"];
  readonly #waiting: DialInPart[];
  #waitingBytes = 0;
  #needsDrain = false;
  #isPaused = false;
  #awaitsGuard = false;
  #wasHeld = false;
  /** The server is `taking` a part with data until it asks for the next. It is `queued` then. */
  #lastData: "taking" | "queued" | "written" = "written";
  #hasBegun = false;
  /** True once the response has ended or failed. Nothing more is delivered or sent. */
  #isOver = false;
  #wakeSender: (() => void) | undefined;
  #wakeReader: (() => void) | undefined;

  /** @param onOver called once, when the exchange has ended, failed or been reset */
  constructor(request: TransportRequest, handlers: StreamHandlers, onOver: () => void) {
    this.#handlers = handlers;
    this.#onOver = onOver;
    const { method, path, staticHeaders = [], onReceived } = request;
    this.#onReceived = onReceived;
    this.#whenSendable = request.whenSendable;
    const headers = toDialInHeaders([...staticHeaders, ...request.headers]);
    if (onReceived !== undefined) headers.push({ name: RECEIPT_HEADER, value: "true" });
    this.#waiting = [{ head: { method, path, headers } }];
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get bufferedBytes(): number {
    return this.#waitingBytes;
  }

  // --- for the invoker --------------------------------------------------------------------------

  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    if (this.#isOver) return true;
    for (const bytes of data instanceof Uint8Array ? [data] : data) {
      this.#waitingBytes += bytes.length;
      for (let start = 0; start < bytes.length; start += PART_BYTES_MAX)
        this.#send({ data: bytes.subarray(start, start + PART_BYTES_MAX) });
    }
    this.#needsDrain = this.#waitingBytes > WRITE_HIGH_WATER_BYTES;
    return !this.#needsDrain;
  }

  end(): void {
    if (!this.#isOver) this.#send({ isEnd: true });
  }

  reset(): void {
    this.#finish();
  }

  pauseReading(): void {
    this.#isPaused = true;
  }

  resumeReading(): void {
    this.#isPaused = false;
    this.#wakeReader?.();
  }

  noteOutcome(failure: string | undefined): void {
    this.process?.worker.noteOutcome(failure);
  }

  // --- for the stream ---------------------------------------------------------------------------

  /** Yields the parts to send to the handlers, until the exchange ends. */
  async *outgoing(): AsyncGenerator<DialInPart> {
    while (!this.#isOver) {
      const allowed = this.#waiting[0]?.data && this.#askGuard();
      void allowed?.then(() => this.#wakeSender?.());
      this.#awaitsGuard = allowed !== undefined;
      const part = this.#awaitsGuard ? undefined : this.#waiting.shift();
      if (part !== undefined) {
        this.#waitingBytes -= part.data?.length ?? 0;
        if (part.data !== undefined) this.#lastData = "taking";
        yield part;
        if (part.data !== undefined) this.#lastData = "queued";
        this.#drained();
      } else {
        await new Promise<void>((resolve) => {
          this.#wakeSender = resolve;
        });
      }
    }
  }

  /**
   * The server calls this just before it writes parts of `outgoing`, which may have waited there
   * through a freeze. Heartbeats alone are never held.
   */
  guardWrite(hasRest: boolean): Promise<boolean> | undefined {
    if (this.#lastData === "written") return undefined;
    const allowed = this.#askGuard();
    if (allowed !== undefined) return allowed.then(() => !this.#isOver);
    if (this.#wasHeld && this.#isOver) return Promise.resolve(false);
    if (this.#lastData === "queued" && !hasRest) this.#lastData = "written";
    return undefined;
  }

  /** Delivers a part of the response. Resolves when the reader is ready for the next part. */
  async receive({ head, data, isEnd, isLeaving }: DialInPart): Promise<void> {
    while (this.#isPaused && !this.#isOver) {
      await new Promise<void>((resolve) => {
        this.#wakeReader = resolve;
      });
    }
    if (head?.status === RECEIVED_STATUS) {
      this.#onReceived?.();
    } else if (head !== undefined && !this.#isOver) {
      this.#hasBegun = true;
      this.#handlers.onHead(head.status ?? 0, new Map(headerPairsOfDialInHead(head)));
    }
    if (data !== undefined && !this.#isOver) this.#handlers.onData(data);
    if (isLeaving === true && this.process !== undefined) this.process.isLeaving = true;
    if (isLeaving === true && !this.#isOver) this.#handlers.onLeaving?.();
    if (isEnd !== true || this.#isOver) return;
    if (!this.#hasBegun) {
      const text = "None that has dialled in reaches its handlers, or has this one";
      this.fail(new TransportError("STREAM_REFUSED", text, { retrySafe: true }));
      return;
    }
    this.#finish();
    this.#handlers.onEnd();
  }

  /** Echoes a heartbeat, unless other parts are about to be sent. */
  echoBeat(): void {
    if (this.#isOver || (this.#waiting.length > 0 && !this.#awaitsGuard)) return;
    this.#waiting.unshift({});
    this.#wakeSender?.();
  }

  /** Ends the exchange without a complete response, and reports the error to the invoker. */
  fail(error: TransportError): void {
    if (this.#isOver) return;
    this.isLost = error.code === "CONNECTION_LOST";
    this.#finish();
    this.#handlers.onError(error);
  }

  #askGuard(): Promise<void> | undefined {
    const allowed = this.#whenSendable?.();
    this.#wasHeld ||= allowed !== undefined;
    return allowed;
  }

  #send(part: DialInPart): void {
    this.#waiting.push(part);
    this.#wakeSender?.();
  }

  #drained(): void {
    if (!this.#needsDrain || this.#waitingBytes > 0) return;
    this.#needsDrain = false;
    this.#handlers.onDrain?.();
  }

  #finish(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#waiting.length = 0;
    this.#waitingBytes = 0;
    this.#wakeSender?.();
    this.#wakeReader?.();
    this.#onOver();
  }
}
