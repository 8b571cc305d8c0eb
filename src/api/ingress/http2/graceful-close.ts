import { UINT31_MAX } from "#platform/http2/protocol";

/** How long a client that has just connected may take for its first request, in milliseconds. */
const FIRST_REQUEST_MS = 500;
/** How long a client may take to acknowledge a PING, in milliseconds. */
const PING_MS = 1_000;

export interface GracefulCloseOwner {
  /** True if a request is under way. */
  readonly isWorking: boolean;
  sendPing(): void;
  /** Says that the connection will end, by a GOAWAY that names no stream. */
  sendNotice(): void;
  /** Refuses streams from now on, and closes the connection with the last one. */
  refuseStreams(): void;
}

/**
 * The end of a connection in two steps (RFC 9113, section 6.8), so that no request is lost:
 *
 * 1. A GOAWAY that names no stream says that the connection will end. What the client sent before
 *    it heard of that is still served.
 * 2. Once it has heard, a GOAWAY names the last stream, and others are refused.
 *
 * httpx for Python fails if anything but a GOAWAY comes behind a GOAWAY, answers included. So a
 * client gets the first one right behind an answer, and earlier only if it sends a request beside
 * another. One that waits for no answer is asked by a PING whether it reads at all: if not, its
 * next request is served as before.
 *
 * A client that has just connected gets its first request served before: some would wait forever
 * for a connection that lasts, others would give up.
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

  /** Starts; without effect if it has started. */
  begin(hasServed: boolean): void {
    if (this.#step !== "none") return;
    this.#step = "answering";
    if (this.#owner.isWorking) return;
    if (hasServed) this.#ask();
    else this.#after(FIRST_REQUEST_MS, () => this.#ask());
  }

  /** A request has come, perhaps while others are under way. */
  onRequest(isAlone: boolean): void {
    if (this.#step !== "answering" && this.#step !== "asked") return;
    clearTimeout(this.#timer);
    this.#step = "answering";
    if (!isAlone) this.#sendNotice();
  }

  /** The last answer has been written. */
  onIdle(): void {
    if (this.#step === "answering") this.#sendNotice();
  }

  /** The client has read all that was sent before the PING. */
  onPingAck(): void {
    this.#pingCount -= 1;
    if (this.#pingCount > 0) return;
    if (this.#step === "asked") this.#sendNotice();
    else if (this.#step === "noticed") this.#refuseStreams();
  }

  /** Skips what is left: nothing more is expected, or the connection has ended. */
  end(): void {
    this.#step = "final";
    clearTimeout(this.#timer);
  }

  /** Which stream a GOAWAY may name: never a later one than the one before. */
  nameLastStream(streamId: number): number {
    this.#lastStreamId = Math.min(this.#lastStreamId, streamId);
    return this.#lastStreamId;
  }

  #ask(): void {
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
