import { UINT31_MAX } from "#http2/protocol";

/** Milliseconds that a newly connected client has to send its first request. */
const FIRST_REQUEST_MS = 500;
/** Milliseconds that a client has to acknowledge a PING. */
const PING_MS = 1_000;

export interface GracefulCloseOwner {
  /** True if a request is in progress. */
  readonly isWorking: boolean;
  sendPing(): void;
  /** Announces the shutdown with a GOAWAY that has the maximum stream id. */
  sendNotice(): void;
  /** Refuses new streams, and closes the connection when its last stream ends. */
  refuseStreams(): void;
}

/**
 * Closes a connection in two steps (RFC 9113, section 6.8), so that no request is lost:
 *
 * 1. A GOAWAY with the maximum stream id announces the shutdown. Requests that the client sent
 *    before it received this frame are still served.
 * 2. Once the client has received it, a second GOAWAY names the last stream, and later streams are
 *    refused.
 *
 * Python's httpx fails if any other frame, even a response, follows a GOAWAY. So we send the first
 * GOAWAY right after a response, and earlier only if the client sends concurrent requests. An idle
 * client gets a PING, which tests whether it reads at all. If it does not, its next request is
 * served as usual.
 *
 * A client that has just connected gets its first request served before the shutdown. Otherwise
 * some clients would wait forever for a lasting connection, and others would give up.
 */
export class GracefulClose {
  readonly #owner: GracefulCloseOwner;
  #step: "none" | "answering" | "asked" | "noticed" | "final" = "none";
  #timer: NodeJS.Timeout | undefined;
  #pingCount = 0;
  #lastStreamId = UINT31_MAX;

  constructor(owner: GracefulCloseOwner) {
    this.#owner = owner;
  }

  /** Starts the shutdown, unless it has already started. */
  begin(hasServed: boolean): void {
    if (this.#step !== "none") return;
    this.#step = "answering";
    if (this.#owner.isWorking) return;
    if (hasServed) this.#probe();
    else this.#after(FIRST_REQUEST_MS, () => this.#probe());
  }

  /**
   * Handles a request that arrives during shutdown. If it is the only one in progress (`isAlone`),
   * the first GOAWAY is delayed until its response. Otherwise that GOAWAY is sent now.
   */
  onRequest(isAlone: boolean): void {
    if (this.#step !== "answering" && this.#step !== "asked") return;
    clearTimeout(this.#timer);
    this.#step = "answering";
    if (!isAlone) this.#sendNotice();
  }

  /**
   * Sends the first GOAWAY if the shutdown was waiting for responses. Called when the last pending
   * response has been written.
   */
  onIdle(): void {
    if (this.#step === "answering") this.#sendNotice();
  }

  /**
   * Takes the next shutdown step once all PINGs are acknowledged, which shows that the client has
   * read everything before them.
   */
  onPingAck(): void {
    this.#pingCount -= 1;
    if (this.#pingCount > 0) return;
    if (this.#step === "asked") this.#sendNotice();
    else if (this.#step === "noticed") this.#refuseStreams();
  }

  /**
   * Skips the remaining steps, because no more requests are expected or the connection has closed.
   */
  end(): void {
    this.#step = "final";
    clearTimeout(this.#timer);
  }

  /** Returns the last stream id for a GOAWAY. It must never exceed the id in an earlier GOAWAY. */
  nameLastStream(streamId: number): number {
    this.#lastStreamId = Math.min(this.#lastStreamId, streamId);
    return this.#lastStreamId;
  }

  #probe(): void {
    this.#step = "asked";
    this.#sendPing();
  }

  #sendNotice(): void {
    this.#step = "noticed";
    this.#sendPing();
    this.#owner.sendNotice();
  }

  #sendPing(): void {
    this.#pingCount += 1;
    this.#after(PING_MS, () => this.#refuseStreams());
    this.#owner.sendPing();
  }

  #refuseStreams(): void {
    this.end();
    this.#owner.refuseStreams();
  }

  #after(delayMs: number, callback: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(callback, delayMs).unref();
  }
}
