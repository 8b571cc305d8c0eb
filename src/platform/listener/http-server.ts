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
import type { ConnectionInfo } from "./connection-info.ts";
import type { ConnectionAcceptor, PortServers } from "./connection-server.ts";
import {
  discardUnreadUpload,
  HTTP2_SESSION_LIMITS,
  onSessionIdle,
  pushBackReadBytes,
} from "./http2-connection.ts";
import type { IdleConnection } from "./idle-connection.ts";
import { pathAndQueryOf } from "./origin-form.ts";

/** A request of either version of HTTP. */
export type HttpRequest = IncomingMessage | Http2ServerRequest;
/** A response of either version of HTTP. */
export type HttpResponse = ServerResponse | Http2ServerResponse;

/** Handles a request. It must not throw. */
export type HttpHandler = (
  request: HttpRequest,
  response: HttpResponse,
  connection: ConnectionInfo,
) => void;

/** A connection without any traffic for this long is closed. */
const IDLE_TIMEOUT_MS = 300_000;
const HEADERS_BYTES_MAX = 64 * 1024;
/** After the server has ended a connection, the client may keep sending for this long. */
const LINGER_MS = 5_000;

/** Tracks whether a connection has requests in progress. */
class ServedConnection {
  readonly #info: ConnectionInfo;
  #requestCount = 0;
  #endedAtMs = performance.now();

  constructor(info: ConnectionInfo) {
    this.#info = info;
  }

  /** The time at which the connection became idle. Undefined while a request is in progress. */
  get idleSinceMs(): number | undefined {
    return this.#requestCount === 0 ? this.#endedAtMs : undefined;
  }

  begin(response: HttpResponse): ConnectionInfo {
    this.#requestCount++;
    response.once("close", () => {
      this.#requestCount--;
      this.#endedAtMs = performance.now();
    });
    return this.#info;
  }
}

/**
 * Serves HTTP/1.1, and HTTP/2 with prior knowledge, with Node's built-in servers. It is meant for
 * ports with little traffic.
 */
export class HttpServer implements PortServers {
  readonly http1: ConnectionAcceptor;
  readonly http2: ConnectionAcceptor;
  readonly #http1: Http1Server;
  /** Node's HTTP/2 server, created for the first HTTP/2 connection. */
  #http2: Http2Server | undefined;
  readonly #sessions = new Set<ServerHttp2Session>();
  readonly #connections = new Map<Socket | ServerHttp2Session, ServedConnection>();

  readonly #handle: HttpHandler;

  constructor(handle: HttpHandler) {
    this.#handle = handle;
    this.#http1 = createHttp1Server(
      // HAProxy's health checks send no `Host` header by default.
      { maxHeaderSize: HEADERS_BYTES_MAX, requestTimeout: 0, requireHostHeader: false },
      (request, response) => {
        const { method = "", url = "" } = request;
        // Clients that use a proxy send an absolute URL (RFC 9112, section 3.2.2).
        request.url = pathAndQueryOf(method, url) ?? url;
        const connection = this.#connections.get(request.socket);
        if (connection !== undefined) handle(request, response, connection.begin(response));
      },
    );
    this.#http1.setTimeout(IDLE_TIMEOUT_MS);
    // Use the idle timeout as the keep-alive timeout too, since proxies keep connections for a
    // minute or longer.
    this.#http1.keepAliveTimeout = IDLE_TIMEOUT_MS;
    // Emit `listening` by hand: Node tracks a server's connections only after that event, and this
    // server gets its sockets from `Listener` instead of listening itself.
    this.#http1.emit("listening");
    this.http1 = {
      accept: (socket, first, connection) => {
        this.#note(socket, connection);
        // Node calls `destroySoon` to close a connection after a response. Half-close it instead,
        // so that no TCP reset overtakes the response.
        socket.destroySoon = () => linger(socket);
        this.#http1.emit("connection", socket);
        // Push back the bytes that were read to detect the protocol. Node's server has taken over
        // the socket, and its parser must get them first.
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

  #note(connection: Socket | ServerHttp2Session, info: ConnectionInfo): void {
    this.#connections.set(connection, new ServedConnection(info));
    connection.on("close", () => this.#connections.delete(connection));
  }

  /** Closes idle connections now, and the other connections after their responses. */
  close(): void {
    // Ignore the error that the server is not listening.
    this.#http1.close(() => undefined);
    for (const session of this.#sessions) session.close();
  }

  #openHttp2(): Http2Server {
    return createHttp2Server(HTTP2_SESSION_LIMITS, (request, response) => {
      const { stream } = request;
      stream.once("prefinish", () => discardUnreadUpload(stream));
      const session = request.stream.session as ServerHttp2Session | undefined;
      const connection = session && this.#connections.get(session);
      // A stream that was reset immediately has no session, and no client waits for its response.
      if (connection !== undefined) this.#handle(request, response, connection.begin(response));
    });
  }

  #openSession(socket: Socket, first: Buffer, connection: ConnectionInfo): void {
    const open = (session: ServerHttp2Session): void => {
      this.#sessions.add(session);
      this.#note(session, connection);
      session.on("close", () => this.#sessions.delete(session));
      session.on("error", () => session.destroy());
      onSessionIdle(session, IDLE_TIMEOUT_MS, () => session.destroy());
    };
    this.#http2 ??= this.#openHttp2();
    // Node emits `session` synchronously while it handles `connection`.
    this.#http2.once("session", open);
    this.#http2.emit("connection", pushBackReadBytes(socket, first));
    this.#http2.off("session", open);
  }
}

/**
 * Closes a connection without a TCP reset. If an upload is still arriving, a reset would overtake
 * the response, and the client would not see why it was refused.
 */
function linger(socket: Socket): void {
  socket.end();
  const timer = setTimeout(() => socket.destroy(), LINGER_MS).unref();
  socket.once("close", () => clearTimeout(timer));
}
