/**
 * One HTTP/1 connection. Responses that are ready together are sent in one write.
 *
 * A client that closes its sending side may still be reading, as `nc -N` does, or may have
 * disconnected. The two cases look the same until we send something. So `probe` sends the
 * predictable start of the pending response early, one byte at a time. If the client has
 * disconnected, its operating system resets the connection, and we free its resources. Once the
 * predictable bytes are used up, only TCP keep-alive detects a disconnect.
 *
 * The connection bounds concurrent requests (`PIPELINE_MAX`), unparsed bytes (one read, since
 * reading pauses), unwritten bytes (no new request while the socket needs to drain), and the time
 * in every state that waits for the client (`waitReason`).
 */
import type { Socket } from "node:net";
import type { ByteBudget } from "#async/byte-budget";
import { readSocketDirectly, writeSocketDirectly } from "#async/direct-socket";
import { ByteWriter } from "#base/byte-writer";
import type { BodyLimits } from "#platform/listener/body-collector";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { DateHeader } from "#platform/listener/date-header";
import type { ExchangeHandler, IngressResponse } from "#platform/listener/server-exchange";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import type { StreamedResponseWriter } from "./answer-stream.ts";
import { FramingError } from "./framing-error.ts";
import { type ExchangeOwner, Http1Exchange } from "./http1-exchange.ts";
import type { RequestHead } from "./request-head.ts";
import { RequestParser, type RequestParserEvents } from "./request-parser.ts";
import { mayHaveBody, writeResponseHead } from "./response-encoder.ts";

export interface Http1ConnectionHost {
  readonly connectionInfo: ConnectionInfo;
  readonly onExchange: ExchangeHandler;
  readonly bodies: BodyLimits;
  readonly answers: ByteBudget;
  readonly date: DateHeader;
  /**
   * Returns the number of timer ticks (sweeps) so far, which is the clock for all timeouts of a
   * connection.
   */
  readonly now: () => number;
  readonly onClosed: (connection: Http1Connection) => void;
}

/** The event that a connection is waiting for from its client. It selects the timeout. */
export type ClientWaitReason =
  | "request"
  | "head"
  | "body"
  | "drain"
  | "close"
  /**
   * The client is waiting for our response, and the connection has to probe whether it is still
   * connected.
   */
  | "presence";

/** Maximum number of concurrent requests on one connection. Further requests wait unparsed. */
const PIPELINE_MAX = 32;
/**
 * The unread rest of a body is read and discarded up to this size. If it is longer, the connection
 * is closed.
 */
const UNREAD_BODY_BYTES_MAX = 65_536;
/**
 * A response body up to this size is copied into the same buffer as its head, which is cheaper than
 * a second socket write.
 */
const COPY_BYTES_MAX = 16_384;
/**
 * The schedule for detecting whether a waiting client has disconnected. At each of these timer
 * ticks (sweeps), one more byte of the response's "HTTP/1.1 " is sent early.
 */
const PROBE_SWEEPS = [0, 1, 2, 4, 16, 64, 256, 1_024, 2_048];
/**
 * After this many idle timer ticks (sweeps), a client is assumed to have read its last response, so
 * a TCP reset does no harm.
 */
const READING_SWEEPS = 5;
/**
 * The interval, in timer ticks (sweeps), at which we check with the operating system whether a
 * client has reset its connection after a probe byte.
 */
const RESET_SWEEPS = 16;
/** Methods whose pipelined requests may run side by side (RFC 9112, section 9.3.2). */
const SAFE_METHODS = new Set(["GET", "HEAD", "OPTIONS"]);
const CONTINUE = "HTTP/1.1 100 Continue\r\n\r\n";

/** A buffer that collects responses for a single socket write. All connections share it. */
const output = new ByteWriter(2 * COPY_BYTES_MAX);

/**
 * Serves HTTP/1 on one socket: parses pipelined requests, passes them to the routes, and writes the
 * responses in request order.
 *
 * The states are:
 * - `open`: requests are parsed and dispatched.
 * - `last`: nothing more is parsed, because either side wants to close or the input was malformed.
 * - `lingering`: everything is written and our side is shut down. Further input is discarded, so
 *   that a reset cannot overtake the response.
 * - `closed`.
 */
export class Http1Connection implements RequestParserEvents, ExchangeOwner {
  readonly #socket: Socket;
  readonly #host: Http1ConnectionHost;
  readonly #parser: RequestParser;
  /** The requests whose responses are not yet written, in order of arrival. */
  readonly #queue: Http1Exchange[] = [];
  /** The request whose body is arriving. */
  #receiving: Http1Exchange | undefined;
  /** A request whose head is parsed, but which has not yet been passed to a route. */
  #undispatched: Http1Exchange | undefined;
  #state: "open" | "last" | "lingering" | "closed" = "open";
  /** The streamed response that is being sent. It belongs to the first request in the queue. */
  #stream: StreamedResponseWriter | undefined;
  #needsDrain = false;
  /** This connection's share of the budget for responses that clients have not read yet. */
  #unreadBytes = 0;
  #isReadingPaused = false;
  /** The client has closed its sending side. */
  #isHalfClosed = false;
  #probeCount = 0;
  /**
   * Bytes of the next response that were sent early, to detect whether the client has disconnected.
   */
  #earlyBytes = 0;
  #flushScheduled = false;
  #isParsing = false;
  #since: number;

  constructor(socket: Socket, host: Http1ConnectionHost) {
    this.#socket = socket;
    this.#host = host;
    this.#parser = new RequestParser(this);
    this.#since = host.now();
    readSocketDirectly(socket, (bytes) => this.receive(bytes));
    socket.on("end", () => this.#onEnd());
    // The client may have half-closed the socket while the node was starting, before we listened
    // for `end`. Handle that in a microtask, after the client's request is parsed.
    if (socket.readableEnded) queueMicrotask(() => this.#onEnd());
    socket.on("drain", () => this.#onDrain());
    socket.on("close", () => this.#onClose());
  }

  get connectionInfo(): ConnectionInfo {
    return this.#host.connectionInfo;
  }

  /** The timer tick (sweep count) at which the connection began its current wait for the client. */
  get since(): number {
    return this.#since;
  }

  /**
   * The event that the connection is waiting for from its client, or undefined if the server has to
   * act next.
   */
  get waitReason(): ClientWaitReason | undefined {
    if (this.#socket.writableLength > 0) return "drain";
    if (this.#state === "lingering") return "close";
    if (this.#parser.isInBody && !this.#isReadingPaused) return "body";
    if (this.#state === "closed") return undefined;
    if (this.#queue.length > 0) {
      return this.#isHalfClosed || this.#isReadingPaused ? "presence" : undefined;
    }
    return this.#parser.isIdle ? "request" : "head";
  }

  /** Parses received bytes, and dispatches the requests in them. */
  receive(bytes: Buffer): void {
    if (this.#state === "lingering" || this.#state === "closed") return;
    // The timeout runs from the first byte of a head, so a client cannot extend it by sending
    // single bytes.
    if (this.#parser.isIdle || this.#parser.isInBody) this.#since = this.#host.now();
    this.#parse(() => this.#parser.push(bytes));
  }

  /**
   * Closes the connection after the pending responses, or after the next response if it is idle.
   * Called shortly before the server stops.
   */
  retire(): void {
    if (this.#state === "open") this.#state = "last";
  }

  /**
   * Closes the connection now if it is idle, otherwise after the pending responses. Called when the
   * server stops.
   */
  drain(): void {
    if (this.#state === "lingering" || this.#state === "closed") return;
    if (this.#queue.length === 0 && this.#parser.isIdle) {
      // Close a long-idle connection without waiting for the client's own close: many clients
      // notice the close only at their next request.
      if (this.#host.now() - this.#since > READING_SWEEPS) this.#socket.destroySoon();
      else this.#linger();
      return;
    }
    if (this.#queue.length > 0 && !this.#parser.isInBody) this.#parser.stop();
    this.#state = "last";
  }

  /** Closes an idle connection immediately, to free its slot for a new connection. */
  closeIdle(): void {
    this.#socket.destroySoon();
  }

  /**
   * Answers all pending requests with the given response, and takes no more requests. Used at
   * shutdown.
   */
  abandon(response: IngressResponse): void {
    this.#state = this.#state === "open" ? "last" : this.#state;
    for (const exchange of [...this.#queue]) exchange.respond(response);
  }

  /** Handles the timeout of a wait for the client. */
  expire(reason: ClientWaitReason): void {
    if (reason === "head" || (reason === "body" && this.#receiving?.isAnswered !== true)) {
      this.#parser.stop();
      this.onError(new FramingError("REQUEST_TIMED_OUT", "The request did not arrive in time"));
      this.#flush();
    } else if (reason === "request") {
      this.#linger();
    } else {
      this.#socket.destroy();
    }
  }

  /**
   * Sends the next byte of the response early, if a probe is due. A disconnected client responds
   * with a reset.
   */
  probe(): void {
    const waitedSweeps = this.#host.now() - this.#since;
    if (waitedSweeps % RESET_SWEEPS === 0 && isReset(this.#socket)) {
      this.#socket.destroy();
      return;
    }
    const dueSweeps = PROBE_SWEEPS[this.#probeCount] ?? Number.POSITIVE_INFINITY;
    if (waitedSweeps < dueSweeps) return;
    this.#probeCount += 1;
    if (this.#stream !== undefined) {
      // In a chunked response, probe for a disconnect by sending a "0", which becomes a harmless
      // leading zero of the next chunk size.
      if (!this.#stream.endsConnection) this.#write("0");
      return;
    }
    const known = `HTTP/1.${this.#queue[0]?.head.minorVersion} `;
    this.#write(known.charAt(this.#earlyBytes));
    this.#earlyBytes += 1;
  }

  onHead(head: RequestHead): void {
    this.#dispatch();
    const exchange = new Http1Exchange(head, this.#host.bodies, this);
    this.#queue.push(exchange);
    this.#receiving = exchange;
    this.#undispatched = exchange;
    if (!head.keepAlive) this.#state = "last";
  }

  onBody(part: Buffer): void {
    this.#receiving?.body.add(part);
  }

  onBodyEnd(): void {
    this.#receiving?.body.end();
    this.#receiving = undefined;
    this.#dispatch();
    if (this.#state !== "open") this.#parser.stop();
    else if (this.#queue.length >= PIPELINE_MAX) this.#pauseReading();
  }

  onError(error: FramingError): void {
    const broken = this.#receiving;
    this.#receiving = undefined;
    this.#state = "last";
    if (broken !== undefined) {
      if (this.#undispatched === broken) this.#undispatched = undefined;
      broken.body.fail("malformed");
      const index = this.#queue.indexOf(broken);
      if (broken.isAnswered) {
        // The route responded before the request body turned out malformed, so send no error
        // response.
        if (index < 0 && this.#queue.length === 0) this.#linger();
        return;
      }
      // Remove the malformed request from the queue, so that the client gets the error status below
      // and not a late response from the route.
      this.#queue.splice(index, 1);
    }
    const exchange = new Http1Exchange(GARBAGE, this.#host.bodies, this);
    this.#queue.push(exchange);
    exchange.respond({ status: error.status, headers: [], body: EMPTY_BODY });
  }

  onBodyWanted(_exchange: Http1Exchange): void {
    this.#sendContinue();
  }

  onResponse(exchange: Http1Exchange): void {
    if (this.#state === "closed" || this.#state === "lingering") {
      exchange.answerStream?.abort();
      return;
    }
    if (exchange === this.#receiving && this.#isRestTooLong(exchange)) this.#state = "last";
    if (this.#isParsing) return;
    if (this.#queue.length === 1) this.#flush();
    else this.#scheduleFlush();
  }

  /** True if closing the connection is better than reading the rest of the body. */
  #isRestTooLong({ head }: Http1Exchange): boolean {
    const remaining = this.#parser.bodyBytesRemaining;
    // Close the connection: a client that was waiting for `100 Continue` may or may not send the
    // body, and we cannot tell which.
    if (head.expectsContinue) return true;
    return remaining === undefined || remaining > UNREAD_BODY_BYTES_MAX;
  }

  /** Runs the parser. All responses that become ready meanwhile are sent in one write. */
  #parse(run: () => void): void {
    this.#isParsing = true;
    run();
    this.#dispatch();
    this.#isParsing = false;
    if (this.#queue[0]?.isAnswered === true) this.#flush();
  }

  #dispatch(): void {
    const exchange = this.#undispatched;
    if (exchange === undefined) return;
    if (this.#hasToWait(exchange)) {
      this.#pauseReading();
      return;
    }
    this.#undispatched = undefined;
    this.#host.onExchange(exchange);
  }

  /**
   * Returns true if a pipelined request must wait for an earlier, unanswered request. Two requests
   * run concurrently only if both have safe methods, such as GET.
   */
  #hasToWait(exchange: Http1Exchange): boolean {
    const isSafe = SAFE_METHODS.has(exchange.method);
    for (const earlier of this.#queue) {
      if (earlier === exchange) return false;
      if (earlier.response === undefined && !(isSafe && SAFE_METHODS.has(earlier.method)))
        return true;
    }
    return false;
  }

  /**
   * Sends `100 Continue` only for the first request in the queue, since responses must keep the
   * order of requests.
   */
  #sendContinue(): void {
    const first = this.#queue[0];
    if (first?.wantsContinue !== true || this.#state === "closed") return;
    first.onContinueSent();
    this.#write(CONTINUE);
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled || this.#queue[0]?.isAnswered !== true) return;
    this.#flushScheduled = true;
    queueMicrotask(() => {
      this.#flushScheduled = false;
      this.#flush();
    });
  }

  /** Writes the responses that are next in order. */
  #flush(): void {
    let count = 0;
    while (this.#queue[count]?.response !== undefined) count++;
    const ready = this.#queue.splice(0, count);
    if (this.#state === "closed" || this.#state === "lingering") return;
    if (ready.length > 0) this.#finishFlush(ready);
    const next = this.#queue[0]?.answerStream;
    if (next !== undefined && next !== this.#stream) this.#startStream(next);
  }

  #finishFlush(ready: readonly Http1Exchange[]): void {
    const ends = this.#state === "last" && this.#queue.length === 0;
    this.#writeResponses(ready, ends);
    this.#startWait();
    if (ends) this.#linger();
    else this.#afterFlush();
  }

  /** Starts sending a streamed response. Later responses wait until it ends. */
  #startStream(stream: StreamedResponseWriter): void {
    this.#stream = stream;
    if (stream.endsConnection) this.#state = "last";
    const close = this.#state === "last" && this.#queue.length === 1;
    const write = (part: string | Uint8Array): boolean => {
      this.#startWait();
      return this.#write(part);
    };
    const earlyBytes = this.#takeEarlyBytes();
    stream.start(write, { close, date: this.#host.date.text, earlyBytes });
    stream.sent.then(
      () => this.#finishStream(stream),
      // Destroy the socket, so that the client cannot mistake a partial response for a complete
      // one.
      () => this.#socket.destroy(),
    );
  }

  #finishStream(stream: StreamedResponseWriter): void {
    this.#stream = undefined;
    if (this.#state === "closed") return;
    this.#queue.shift();
    this.#startWait();
    if (stream.endsConnection || (this.#state === "last" && this.#queue.length === 0)) {
      this.#linger();
    } else {
      this.#afterFlush();
      this.#flush();
    }
  }

  #startWait(): void {
    this.#since = this.#host.now();
    this.#probeCount = 0;
  }

  #takeEarlyBytes(): number {
    const bytes = this.#earlyBytes;
    this.#earlyBytes = 0;
    return bytes;
  }

  #afterFlush(): void {
    this.#sendContinue();
    this.#readOn();
  }

  /**
   * Resumes reading, unless the queue is full, the socket has to drain, or a request is waiting for
   * an earlier request.
   */
  #readOn(): void {
    const isFull = this.#queue.length >= PIPELINE_MAX || this.#needsDrain;
    if (isFull || (this.#undispatched && this.#hasToWait(this.#undispatched))) return;
    this.#resumeReading();
  }

  #writeResponses(ready: readonly Http1Exchange[], ends: boolean): void {
    const date = this.#host.date.text;
    output.cutTo(0);
    for (const exchange of ready) {
      const { head, response } = exchange;
      const { method, minorVersion } = head;
      const close = ends && exchange === ready.at(-1);
      const answer = response as IngressResponse;
      const { status, body } = answer;
      const framing = { method, minorVersion, close, date, bodyLength: body.length };
      writeResponseHead(output, answer, framing);
      if (!mayHaveBody(status, method)) continue;
      if (body.length <= COPY_BYTES_MAX) {
        output.writeRaw(body);
        continue;
      }
      this.#writeOutput();
      this.#write(body);
    }
    if (output.length > 0) this.#writeOutput();
  }

  #writeOutput(): void {
    const { written } = output;
    const early = this.#takeEarlyBytes();
    this.#noteFlow(
      writeSocketDirectly(this.#socket, early === 0 ? written : written.subarray(early)),
    );
    output.cutTo(0);
  }

  /** Writes to the socket. Returns false if the socket has to drain before more is written. */
  #write(part: string | Uint8Array): boolean {
    const socket = this.#socket;
    if (typeof part === "string") return this.#noteFlow(socket.write(part, "latin1"));
    const isSmall = part.length <= COPY_BYTES_MAX;
    return this.#noteFlow(isSmall ? writeSocketDirectly(socket, part) : socket.write(part));
  }

  #noteFlow(flows: boolean): boolean {
    if (flows) return true;
    this.#countUnread(this.#socket.writableLength);
    if (this.#needsDrain) return false;
    this.#needsDrain = true;
    this.#pauseReading();
    return false;
  }

  #countUnread(bytes: number): void {
    this.#host.answers.hold(bytes - this.#unreadBytes);
    this.#unreadBytes = bytes;
  }

  #pauseReading(): void {
    if (this.#isReadingPaused) return;
    this.#isReadingPaused = true;
    this.#parser.pause();
    this.#socket.pause();
  }

  #resumeReading(): void {
    if (!this.#isReadingPaused) return;
    this.#isReadingPaused = false;
    this.#since = this.#host.now();
    this.#socket.resume();
    this.#parse(() => this.#parser.resume());
    if (this.#isHalfClosed && !this.#isReadingPaused) this.#onEnd();
  }

  #onDrain(): void {
    this.#countUnread(0);
    this.#needsDrain = false;
    this.#since = this.#host.now();
    this.#readOn();
    this.#stream?.drained();
  }

  /**
   * Handles the end of the client's input. The client either still waits for responses, or has
   * disconnected.
   */
  #onEnd(): void {
    if (this.#state === "closed") return;
    this.#isHalfClosed = true;
    // If reading is paused, some received requests are still unparsed, so do not stop the parser
    // yet. `#resumeReading` parses them and then calls this method again.
    if (!this.#isReadingPaused) {
      this.#receiving?.body.fail("aborted");
      this.#parser.stop();
      if (this.#state === "lingering") return;
      if (this.#queue.length === 0) {
        this.#linger();
        return;
      }
      this.#state = "last";
    }
    this.#startWait();
    if (this.waitReason === "presence") this.probe();
  }

  /**
   * Shuts down our side. The socket closes when the client shuts down its side, or after a timeout.
   */
  #linger(): void {
    this.#state = "lingering";
    this.#since = this.#host.now();
    this.#parser.stop();
    this.#isReadingPaused = false;
    this.#socket.end();
    this.#socket.resume();
  }

  #onClose(): void {
    this.#state = "closed";
    this.#countUnread(0);
    this.#parser.stop();
    this.#receiving?.body.fail("aborted");
    this.#receiving = undefined;
    for (const exchange of this.#queue.splice(0)) exchange.leave();
    this.#host.onClosed(this);
  }
}

/** A stand-in head for a request that could not be parsed. */
const GARBAGE: RequestHead = {
  method: "GET",
  target: "",
  headers: [],
  minorVersion: 1,
  contentLength: undefined,
  chunked: false,
  keepAlive: false,
  expectsContinue: false,
};

/**
 * True once the peer has reset the connection. A socket that is not being read emits no event for
 * that.
 */
function isReset(socket: Socket): boolean {
  const { _handle: handle } = socket as {
    readonly _handle?: { getpeername?(address: object): number };
  };
  return (handle?.getpeername?.({}) ?? 0) !== 0;
}
