import {
  constants,
  createServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import type { ByteBudget } from "#async/byte-budget";
import { assertPresent } from "#base/assert";
import { http2ContentLengthOf } from "#platform/http2-server/announced-length";
import { expectsContinue, normalizeHeaderFields } from "#platform/http2-server/request-fields";
import { BodyCollector, type BodyLimits } from "#platform/listener/body-collector";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { ConnectionServer } from "#platform/listener/connection-server";
import {
  discardUnreadUpload,
  HTTP2_SESSION_LIMITS,
  onSessionIdle,
  pushBackReadBytes,
} from "#platform/listener/http2-connection";
import {
  BodyError,
  EMPTY_BODY,
  type ExchangeHandler,
  type IngressResponse,
  type ServerExchange,
} from "#platform/listener/server-exchange";
import { type StreamedResponse, sendResponseParts } from "#platform/listener/streamed-response";

/** Bytes that a client may send on one stream before it has to wait for the window. */
const STREAM_WINDOW_BYTES = 1_048_576;
/** Bytes that a client may send on all streams of a connection together. */
const CONNECTION_WINDOW_BYTES = 8_388_608;
const HEADER_LIST_BYTES_MAX = 65_536;
/**
 * The default timeouts, which match those of `Http1Server`.
 *
 * The idle timeout is long, because closing an idle connection races with the next request on it.
 */
const DEFAULT_TIMEOUTS: Http2Timeouts = {
  idleMs: 3_600_000,
  bodyMs: 60_000,
  drainMs: 300_000,
  stallMs: 10_000,
};
/** Bytes of a body that are passed to the session in one write. */
const PART_BYTES = 262_144;
/** First status that `node:http2` cannot send. */
const STATUS_END = 600;

/** Inactivity timeouts, in milliseconds. */
export interface Http2Timeouts {
  /**
   * A connection that is silent for this long accepts no more streams, and closes after its last
   * stream.
   */
  readonly idleMs: number;
  /** A request whose body stops arriving for this long gets a 408. */
  readonly bodyMs: number;
  /** A stream is reset if the client reads none of its response for this long. */
  readonly drainMs: number;
  /**
   * A shorter timeout that replaces `drainMs` while the memory budget for unread responses is
   * running low.
   */
  readonly stallMs: number;
}

export interface NodeHttp2ServerOptions {
  readonly onExchange: ExchangeHandler;
  readonly bodies: BodyLimits;
  readonly answers: ByteBudget;
  readonly concurrentStreamsMax: number;
  readonly waits?: Partial<Http2Timeouts>;
}

/** HTTP/2 with prior knowledge through `node:http2`. */
export class NodeHttp2Server implements ConnectionServer {
  readonly #server: Http2Server;
  readonly #sessions = new Set<ServerHttp2Session>();
  /** The connection whose session is being created. `accept` sets it for the `session` event. */
  #connectionInfo: ConnectionInfo | undefined;
  readonly #exchanges = new Set<Http2Exchange>();

  constructor(options: NodeHttp2ServerOptions) {
    const { onExchange, bodies, answers, concurrentStreamsMax } = options;
    const waits = { ...DEFAULT_TIMEOUTS, ...options.waits };
    this.#server = createServer({
      ...HTTP2_SESSION_LIMITS,
      settings: {
        maxConcurrentStreams: concurrentStreamsMax,
        initialWindowSize: STREAM_WINDOW_BYTES,
        maxHeaderListSize: HEADER_LIST_BYTES_MAX,
      },
    });
    this.#server.on("session", (session: ServerHttp2Session) => {
      const connection = assertPresent(this.#connectionInfo, "a session begins with `accept`");
      this.#sessions.add(session);
      session.on("close", () => this.#sessions.delete(session));
      session.on("error", () => session.destroy());
      session.setLocalWindowSize(CONNECTION_WINDOW_BYTES);
      onSessionIdle(session, waits.idleMs, () => session.close());
      // Listen for streams on the session, not on the server: a stream that the client reset
      // immediately no longer refers to its session.
      session.on("stream", (stream, fields, _flags, rawHeaders: readonly string[]) => {
        stream.on("error", () => {});
        const exchange = new Http2Exchange(stream, {
          connection,
          fields,
          rawHeaders,
          bodies,
          answers,
          waits,
        });
        this.#exchanges.add(exchange);
        stream.on("close", () => this.#exchanges.delete(exchange));
        onExchange(exchange);
      });
    });
    this.#server.on("sessionError", () => {});
  }

  get connectionCount(): number {
    return this.#sessions.size;
  }

  /** Returns no connections, since Node does not report which are idle. */
  idle(): readonly [] {
    return [];
  }

  accept(socket: Socket, first: Buffer, connectionInfo: ConnectionInfo): void {
    this.#connectionInfo = connectionInfo;
    this.#server.emit("connection", pushBackReadBytes(socket, first));
  }

  retire(): void {
    // GOAWAY names the last stream that is served, so clients can retry later streams on another
    // node.
    this.drain();
  }

  drain(): void {
    // Closing a session sends GOAWAY, and lets its open streams finish.
    for (const session of this.#sessions) session.close();
  }

  abandon(response: IngressResponse): void {
    for (const exchange of this.#exchanges) exchange.respond(response);
  }
}

interface Http2ExchangeOptions {
  readonly connection: ConnectionInfo;
  readonly fields: IncomingHttpHeaders;
  readonly rawHeaders: readonly string[];
  readonly bodies: BodyLimits;
  readonly answers: ByteBudget;
  readonly waits: Http2Timeouts;
}

class Http2Exchange implements ServerExchange {
  readonly httpVersion = 2;
  readonly method: string;
  readonly target: string;
  readonly headers: readonly string[];
  readonly contentLength: number | undefined;
  readonly connection: ConnectionInfo;
  readonly #stream: ServerHttp2Stream;
  readonly #bodies: BodyLimits;
  readonly #answers: ByteBudget;
  readonly #waits: Http2Timeouts;
  #isReadInParts = false;

  constructor(stream: ServerHttp2Stream, options: Http2ExchangeOptions) {
    const { fields, rawHeaders, bodies, answers, waits } = options;
    this.#stream = stream;
    this.connection = options.connection;
    this.#bodies = bodies;
    this.#answers = answers;
    this.#waits = waits;
    this.method = fields[":method"] ?? "";
    this.target = fields[":path"] ?? "";
    this.headers = withoutPseudoHeaders(rawHeaders);
    const length = fields["content-length"];
    this.contentLength = length === undefined ? undefined : Number(length);
  }

  readBody(bytesMax?: number): Uint8Array | Promise<Uint8Array> {
    const stream = this.#stream;
    this.#sendContinue();
    const collector = new BodyCollector(this.#bodies);
    stream.on("data", (chunk: Buffer) => collector.add(chunk));
    // Fail the body on `aborted`. Node emits `end` afterwards too, which would otherwise mark the
    // partial body as complete.
    stream.on("aborted", () => collector.fail("aborted"));
    stream.on("end", () => {
      stream.setTimeout(0);
      collector.end();
    });
    stream.on("error", () => collector.fail("aborted"));
    stream.on("close", () => collector.fail("aborted"));
    stream.setTimeout(this.#waits.bodyMs, () => {
      this.respond({ status: 408, headers: [], body: EMPTY_BODY });
      collector.fail("aborted");
    });
    return collector.read(bytesMax);
  }

  readParts(): AsyncIterable<Uint8Array> {
    this.#isReadInParts = true;
    this.#sendContinue();
    return this.#parts();
  }

  #sendContinue(): void {
    const stream = this.#stream;
    if (stream.destroyed || stream.closed || stream.endAfterHeaders) return;
    if (expectsContinue(this.headers)) stream.additionalHeaders({ ":status": 100 });
  }

  async *#parts(): AsyncGenerator<Uint8Array> {
    try {
      // Keep the HTTP/2 stream open if the consumer stops reading the body early, since the
      // response still has to be sent.
      for await (const part of this.#stream.iterator({ destroyOnReturn: false })) yield part;
    } catch {
      throw new BodyError("aborted");
    }
  }

  onAbandoned(callback: () => void): void {
    const stream = this.#stream;
    if (stream.destroyed) callback();
    else stream.once("close", () => stream.headersSent || callback());
  }

  respond(response: IngressResponse): void {
    const { status, headers, body, trailers } = response;
    const stream = this.#stream;
    if (stream.destroyed || stream.closed || stream.headersSent) return;
    const fields = fieldsOf([":status", sendableStatus(status), ...headers]);
    const waitForTrailers = trailers !== undefined;
    if (waitForTrailers) stream.once("wantTrailers", () => stream.sendTrailers(fieldsOf(trailers)));
    const isBodiless = body.length === 0 || !this.#mayHaveBody(status);
    const length = http2ContentLengthOf(response);
    if (length !== undefined) fields["content-length"] = length;
    stream.respond(fields, { endStream: isBodiless && !waitForTrailers, waitForTrailers });
    if (!isBodiless) this.#send(body);
    else if (waitForTrailers) stream.end();
    this.#stopUpload();
  }

  async stream(response: StreamedResponse): Promise<void> {
    const stream = this.#stream;
    if (stream.destroyed || stream.closed || stream.headersSent) return;
    const { status, headers, trailers } = response;
    const fields = fieldsOf([":status", sendableStatus(status), ...headers]);
    const isBodiless = !this.#mayHaveBody(status);
    stream.respond(fields, { endStream: isBodiless, waitForTrailers: trailers !== undefined });
    this.#stopUpload();
    if (isBodiless) return;
    stream.once("wantTrailers", () => stream.sendTrailers(fieldsOf(trailers?.() ?? [])));
    const client = new AbortController();
    stream.once("close", () => client.abort());
    try {
      await sendResponseParts(response, {
        signal: client.signal,
        send: (part) => this.#sendPart(part),
      });
      stream.end();
    } catch (error) {
      // Destroy the stream: `close` would end the body first, and the client would mistake it for
      // complete.
      stream.destroy(error as Error);
      throw error;
    }
  }

  #mayHaveBody(status: number): boolean {
    return status !== 204 && status !== 304 && this.method !== "HEAD";
  }

  /** Sends a part. Resolves when it has been written, or the client has disconnected. */
  #sendPart(part: Uint8Array): Promise<void> {
    const stream = this.#stream;
    const watch = this.#watchReader();
    this.#answers.hold(part.length);
    return new Promise((resolve) => {
      const done = (): void => {
        stream.off("close", done);
        this.#answers.release(part.length);
        watch.stop();
        resolve();
      };
      stream.once("close", done);
      stream.write(part, done);
    });
  }

  /**
   * Sends a body as fast as the client reads it. A stalled stream is reset after a timeout, which
   * is shorter when memory is short.
   */
  #send(body: Uint8Array): void {
    const stream = this.#stream;
    const watch = this.#watchReader();
    let offset = 0;
    const sendNext = (): void => {
      watch.onRead();
      const part = body.subarray(offset, offset + PART_BYTES);
      offset += part.length;
      if (offset === body.length) stream.end(part);
      else stream.write(part, sendNext);
    };
    this.#answers.hold(body.length);
    stream.once("close", () => this.#answers.release(body.length));
    sendNext();
  }

  /**
   * Resets the stream if its client reads nothing for `drainMs`, or for `stallMs` when memory is
   * short.
   */
  #watchReader(): { readonly onRead: () => void; readonly stop: () => void } {
    const stream = this.#stream;
    const { drainMs, stallMs } = this.#waits;
    const stepMs = Math.min(stallMs, drainMs);
    let stalledMs = 0;
    const onSilence = (): void => {
      stalledMs += stepMs;
      if (stalledMs >= drainMs || this.#answers.isTight) stream.close(constants.NGHTTP2_CANCEL);
      else stream.setTimeout(stepMs, onSilence);
    };
    stream.setTimeout(stepMs, onSilence);
    return {
      onRead() {
        stalledMs = 0;
      },
      // Pass the listener again when clearing the timeout, since Node does not remove it otherwise.
      stop: () => stream.setTimeout(0, onSilence),
    };
  }

  /**
   * Discards the rest of a request body that no route reads, since it would use up the connection's
   * flow-control window.
   */
  #stopUpload(): void {
    if (!this.#isReadInParts) discardUnreadUpload(this.#stream);
  }
}

/**
 * Maps statuses from 600 on to 500, because `node:http2` refuses them. The body still has the
 * original code.
 */
function sendableStatus(status: number): number {
  return status < STATUS_END ? status : 500;
}

function fieldsOf(headers: readonly (string | number)[]): Record<string, string | number> {
  const fields: Record<string, string | number> = {};
  for (let i = 0; i + 1 < headers.length; i += 2) {
    fields[headers[i] as string] = headers[i + 1] as string | number;
  }
  return fields;
}

function withoutPseudoHeaders(rawHeaders: readonly string[]): string[] {
  const headers: string[] = [];
  for (let i = 0; i + 1 < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string;
    if (!name.startsWith(":")) headers.push(name, rawHeaders[i + 1] as string);
  }
  return normalizeHeaderFields(headers);
}
