/**
 * One HTTP/1 connection: requests in, responses out in the same order, one write per turn.
 *
 *   open      -> requests are parsed and dispatched
 *   last      -> nothing more is parsed: the client or the server wants to close, or sent garbage
 *   lingering -> everything is written and our side is shut; what still arrives is discarded, so
 *                that a reset cannot overtake the response
 *   closed
 *
 * A client that closes its sending side may read on, as `nc -N` does, or be gone: on the wire both
 * look the same, until something is sent. So it is sent the response that it waits for, byte by
 * byte, as far as that is known before there is one (`probe`). The system of a client that has gone
 * resets the connection then, and everything that is held for it is given back. When all that is
 * known has left, TCP keep-alive goes on asking.
 *
 * Bounds: requests under way (`PIPELINE_MAX`), unparsed bytes (one read, since reading pauses),
 * unwritten bytes (no new request while the socket asks to drain), and time in every state that
 * waits for the client (`waitReason`).
 */
import type { Socket } from "node:net";
import type { ByteBudget } from "#async/byte-budget";
import { ByteWriter } from "#base/byte-writer";
import type { ConnectionFacts } from "#platform/listener/connection-facts";
import { readDirectly, writeDirectly } from "#platform/listener/direct-socket";
import type { ExchangeHandler, IngressResponse } from "#platform/listener/server-exchange";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import type { BodyLimits } from "../transport/body-collector.ts";
import type { DateHeader } from "../transport/date-header.ts";
import type { AnswerStream } from "./answer-stream.ts";
import { FramingError } from "./framing-error.ts";
import { type ExchangeOwner, Http1Exchange } from "./http1-exchange.ts";
import type { RequestHead } from "./request-head.ts";
import { RequestParser, type RequestParserEvents } from "./request-parser.ts";
import { mayHaveBody, writeResponseHead } from "./response-encoder.ts";

export interface ConnectionHost {
  readonly facts: ConnectionFacts;
  readonly onExchange: ExchangeHandler;
  readonly bodies: BodyLimits;
  readonly answers: ByteBudget;
  readonly date: DateHeader;
  /** Counts the sweeps of the server; waits remember when they began. */
  readonly now: () => number;
  readonly onClosed: (connection: Http1Connection) => void;
}

/** What a connection waits for from its client, if it waits. */
export type WaitReason =
  | "request"
  | "head"
  | "body"
  | "drain"
  | "close"
  /** The client waits for an answer, and we would not notice if it left. */
  | "presence";

/** Requests of one connection that are under way at once; further ones wait unparsed. */
const PIPELINE_MAX = 32;
/** The rest of a body up to this size is read and dropped; a longer rest costs the connection. */
const UNREAD_BODY_BYTES_MAX = 65_536;
/** Bodies up to this size are copied behind their head, which is cheaper than another write. */
const COPY_BYTES_MAX = 16_384;
/** The sweeps at which a client that may have left is sent the next byte of "HTTP/1.1 ". */
const PROBE_SWEEPS = [0, 1, 2, 4, 16, 64, 256, 1_024, 2_048];
/** Within that time clients have read their last answer, in sweeps: a reset does no harm then. */
const READING_SWEEPS = 5;
/** How often the system is asked whether such a client has reset its connection, in sweeps. */
const RESET_SWEEPS = 16;
/** Methods whose pipelined requests may run side by side (RFC 9112, section 9.3.2). */
const SAFE_METHODS = new Set(["GET", "HEAD", "OPTIONS"]);
const CONTINUE = "HTTP/1.1 100 Continue\r\n\r\n";

/** Gathers the responses of one write. All connections share it. */
const output = new ByteWriter(2 * COPY_BYTES_MAX);

/** Speaks HTTP/1 on a socket. */
export class Http1Connection implements RequestParserEvents, ExchangeOwner {
  readonly #socket: Socket;
  readonly #host: ConnectionHost;
  readonly #parser: RequestParser;
  /** Requests in order of arrival whose responses are not written. */
  readonly #queue: Http1Exchange[] = [];
  /** The request whose body is arriving. */
  #receiving: Http1Exchange | undefined;
  /** A request whose head was read and that no route has seen. */
  #undispatched: Http1Exchange | undefined;
  #state: "open" | "last" | "lingering" | "closed" = "open";
  /** The answer that is being made and sent; it is the first of the queue. */
  #stream: AnswerStream | undefined;
  #needsDrain = false;
  /** Part of the budget of unread answers that this connection takes. */
  #unreadBytes = 0;
  #isReadingPaused = false;
  /** The client has closed its sending side. */
  #isHalfClosed = false;
  #probeCount = 0;
  /** Bytes of the next response that were already sent as probes. */
  #earlyBytes = 0;
  #flushScheduled = false;
  #isParsing = false;
  #since: number;

  constructor(socket: Socket, host: ConnectionHost) {
    this.#socket = socket;
    this.#host = host;
    this.#parser = new RequestParser(this);
    this.#since = host.now();
    readDirectly(socket, (bytes) => this.receive(bytes));
    socket.on("end", () => this.#onEnd());
    // The client may have closed its side while the node started. Its request is parsed first.
    if (socket.readableEnded) queueMicrotask(() => this.#onEnd());
    socket.on("drain", () => this.#onDrain());
    socket.on("close", () => this.#onClose());
  }

  get facts(): ConnectionFacts {
    return this.#host.facts;
  }

  /** When the current wait began, in the counter of the host. */
  get since(): number {
    return this.#since;
  }

  /** What the connection waits for from its client; undefined while it is our turn. */
  get waitReason(): WaitReason | undefined {
    if (this.#socket.writableLength > 0) return "drain";
    if (this.#state === "lingering") return "close";
    if (this.#parser.isInBody && !this.#isReadingPaused) return "body";
    if (this.#state === "closed") return undefined;
    if (this.#queue.length > 0) {
      return this.#isHalfClosed || this.#isReadingPaused ? "presence" : undefined;
    }
    return this.#parser.isIdle ? "request" : "head";
  }

  /** Parses what arrived, and hands over the requests in it. */
  receive(bytes: Buffer): void {
    if (this.#state === "lingering" || this.#state === "closed") return;
    // Time counts from the first byte of a head, so that one byte at a time gains nothing.
    if (this.#parser.isIdle || this.#parser.isInBody) this.#since = this.#host.now();
    this.#parse(() => this.#parser.push(bytes));
  }

  /** The server stops soon: close after the next response, or the ones under way. */
  retire(): void {
    if (this.#state === "open") this.#state = "last";
  }

  /** The server stops: close now if idle, otherwise after the responses under way. */
  drain(): void {
    if (this.#state === "lingering" || this.#state === "closed") return;
    if (this.#queue.length === 0 && this.#parser.isIdle) {
      // Many clients do not notice the end before their next request: the node need not wait.
      if (this.#host.now() - this.#since > READING_SWEEPS) this.#socket.destroySoon();
      else this.#linger();
      return;
    }
    if (this.#queue.length > 0 && !this.#parser.isInBody) this.#parser.stop();
    this.#state = "last";
  }

  /** Closes an idle connection at once, since others need its place. */
  yieldPlace(): void {
    this.#socket.destroySoon();
  }

  /** Answers all open requests with this response. */
  abandon(response: IngressResponse): void {
    this.#state = this.#state === "open" ? "last" : this.#state;
    for (const exchange of [...this.#queue]) exchange.respond(response);
  }

  /** The client took too long for what the connection waits for. */
  expire(reason: WaitReason): void {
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

  /** Sends the next byte early, if a probe is due. A client that has left answers with a reset. */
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
      // A zero in front of the size of the next chunk.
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
        // Answered before the body was complete: that answer stands.
        if (index < 0 && this.#queue.length === 0) this.#linger();
        return;
      }
      // What the route answers now must not hide the status below.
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

  /** True if it is better to close than to read what is left of the body. */
  #isRestTooLong({ head }: Http1Exchange): boolean {
    const remaining = this.#parser.bodyBytesRemaining;
    // A client that waits for `100 Continue` may or may not send the body now: that is unknown.
    if (head.expectsContinue) return true;
    return remaining === undefined || remaining > UNREAD_BODY_BYTES_MAX;
  }

  /** Runs the parser; whatever is answered meanwhile leaves in one write. */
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

  /** True if a request before this one has no answer yet, and one of both may change something. */
  #hasToWait(exchange: Http1Exchange): boolean {
    const isSafe = SAFE_METHODS.has(exchange.method);
    for (const earlier of this.#queue) {
      if (earlier === exchange) return false;
      if (earlier.response === undefined && !(isSafe && SAFE_METHODS.has(earlier.method)))
        return true;
    }
    return false;
  }

  /** Responses keep the order of requests, and so does `100 Continue`. */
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

  /** Sends an answer that is still being made; those behind it wait. */
  #startStream(stream: AnswerStream): void {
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
      // The client must not take the beginning for the whole.
      () => this.#socket.destroy(),
    );
  }

  #finishStream(stream: AnswerStream): void {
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

  /** Reads again, unless there is a reason to wait. */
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
    this.#noteFlow(writeDirectly(this.#socket, early === 0 ? written : written.subarray(early)));
    output.cutTo(0);
  }

  /** False if the client has to read before there is more. */
  #write(part: string | Uint8Array): boolean {
    return this.#noteFlow(
      typeof part === "string" ? this.#socket.write(part, "latin1") : this.#socket.write(part),
    );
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

  /** The client will send nothing more: it waits for responses, or has gone. */
  #onEnd(): void {
    if (this.#state === "closed") return;
    this.#isHalfClosed = true;
    // While reading pauses, requests that have arrived wait to be parsed: their turn comes.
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

  /** Shuts our side; the socket closes when the client shuts its own, or when it expires. */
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

/** Stands for a request that could not be parsed. */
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

/** True once the other side has reset the connection: a socket that is not read does not tell. */
function isReset(socket: Socket): boolean {
  const { _handle: handle } = socket as {
    readonly _handle?: { getpeername?(address: object): number };
  };
  return (handle?.getpeername?.({}) ?? 0) !== 0;
}
