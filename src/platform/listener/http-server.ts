import {
  createServer as createHttp1Server,
  type Server as Http1Server,
  type IncomingMessage,
  type ServerResponse,
} from "node:http";
import {
  createServer as createHttp2Server,
  type Http2Server,
  type Http2ServerRequest,
  type Http2ServerResponse,
  type ServerHttp2Session,
} from "node:http2";
import type { Socket } from "node:net";
import type { ConnectionFacts } from "./connection-facts.ts";
import type { ConnectionTaker, PortServers } from "./connection-server.ts";
import { HTTP2_SESSION_LIMITS, onStandstill, stopUpload, unread } from "./http2-connection.ts";
import type { IdleConnection } from "./idle-connection.ts";
import { originForm } from "./origin-form.ts";

/** A request of either version of HTTP. */
export type HttpRequest = IncomingMessage | Http2ServerRequest;
/** A response of either version of HTTP. */
export type HttpResponse = ServerResponse | Http2ServerResponse;

/** Answers a request that came over a connection; never throws. */
export type HttpHandler = (
  request: HttpRequest,
  response: HttpResponse,
  connection: ConnectionFacts,
) => void;

/** A connection on which nothing has moved for that long is closed. */
const IDLE_TIMEOUT_MS = 300_000;
const HEADERS_BYTES_MAX = 64 * 1024;
/** How long a client may go on sending behind the end of its connection, in milliseconds. */
const LINGER_MS = 5_000;

/** A connection, and whether something is under way on it. */
class ServedConnection {
  readonly #facts: ConnectionFacts;
  #requestCount = 0;
  #endedAtMs = performance.now();

  constructor(facts: ConnectionFacts) {
    this.#facts = facts;
  }

  /** Undefined while a request is under way. */
  get idleSinceMs(): number | undefined {
    return this.#requestCount === 0 ? this.#endedAtMs : undefined;
  }

  begin(response: HttpResponse): ConnectionFacts {
    this.#requestCount++;
    response.once("close", () => {
      this.#requestCount--;
      this.#endedAtMs = performance.now();
    });
    return this.#facts;
  }
}

/** HTTP/1.1, and HTTP/2 with prior knowledge, as Node speaks them: for ports asked now and then. */
export class HttpServer implements PortServers {
  readonly http1: ConnectionTaker;
  readonly http2: ConnectionTaker;
  readonly #http1: Http1Server;
  /** Opened with the first connection that needs it. */
  #http2: Http2Server | undefined;
  readonly #sessions = new Set<ServerHttp2Session>();
  readonly #connections = new Map<Socket | ServerHttp2Session, ServedConnection>();

  readonly #handle: HttpHandler;

  constructor(handle: HttpHandler) {
    this.#handle = handle;
    this.#http1 = createHttp1Server(
      // Probes of HAProxy send no host, unless told to.
      { maxHeaderSize: HEADERS_BYTES_MAX, requestTimeout: 0, requireHostHeader: false },
      (request, response) => {
        const { method = "", url = "" } = request;
        // Clients of a proxy name the whole address (RFC 9112, section 3.2.2).
        request.url = originForm(method, url) ?? url;
        const connection = this.#connections.get(request.socket);
        if (connection !== undefined) handle(request, response, connection.begin(response));
      },
    );
    this.#http1.setTimeout(IDLE_TIMEOUT_MS);
    // Between two requests, too: proxies keep connections for a minute and longer.
    this.#http1.keepAliveTimeout = IDLE_TIMEOUT_MS;
    // The server watches its connections only once it listens, which this one leaves to others.
    this.#http1.emit("listening");
    this.http1 = {
      accept: (socket, first, connection) => {
        this.#note(socket, connection);
        // How Node ends a connection with its response.
        socket.destroySoon = () => linger(socket);
        this.#http1.emit("connection", socket);
        // The server took the handle over; what was read before has to reach its parser first.
        socket.unshift(first);
      },
    };
    this.http2 = { accept: (...taken) => this.#openSession(...taken) };
  }

  idle(): readonly IdleConnection[] {
    const nowMs = performance.now();
    return [...this.#connections].flatMap(([connection, { idleSinceMs }]) =>
      idleSinceMs === undefined
        ? []
        : [{ idleMs: nowMs - idleSinceMs, close: () => connection.destroy() }],
    );
  }

  #note(connection: Socket | ServerHttp2Session, facts: ConnectionFacts): void {
    this.#connections.set(connection, new ServedConnection(facts));
    connection.on("close", () => this.#connections.delete(connection));
  }

  /** Ends connections that wait for a request, and the others with their answers. */
  close(): void {
    // That nothing listens is no error here.
    this.#http1.close(() => undefined);
    for (const session of this.#sessions) session.close();
  }

  #openHttp2(): Http2Server {
    return createHttp2Server(HTTP2_SESSION_LIMITS, (request, response) => {
      const { stream } = request;
      stream.once("prefinish", () => stopUpload(stream));
      const session = request.stream.session as ServerHttp2Session | undefined;
      const connection = session && this.#connections.get(session);
      // A stream that was reset at once does not know its session, and no client waits there.
      if (connection !== undefined) this.#handle(request, response, connection.begin(response));
    });
  }

  #openSession(socket: Socket, first: Buffer, connection: ConnectionFacts): void {
    const open = (session: ServerHttp2Session): void => {
      this.#sessions.add(session);
      this.#note(session, connection);
      session.on("close", () => this.#sessions.delete(session));
      session.on("error", () => session.destroy());
      onStandstill(session, IDLE_TIMEOUT_MS, () => session.destroy());
    };
    this.#http2 ??= this.#openHttp2();
    // The session begins while the event is handled.
    this.#http2.once("session", open);
    this.#http2.emit("connection", unread(socket, first));
    this.#http2.off("session", open);
  }
}

/**
 * Ends a connection without a reset, which would overtake the response where an upload still
 * arrives: its client would hear nothing of why it is refused.
 */
function linger(socket: Socket): void {
  socket.end();
  const timer = setTimeout(() => socket.destroy(), LINGER_MS).unref();
  socket.once("close", () => clearTimeout(timer));
}
