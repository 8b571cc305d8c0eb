import type { Socket } from "node:net";
import { ERRORS } from "#core/errors/index";
import type { ConnectionInfo } from "./connection-info.ts";
import type { ConnectionAcceptor, HttpProtocol, PortServers } from "./connection-server.ts";
import { type HttpResponse, HttpServer } from "./http-server.ts";

/**
 * The longest time that a connection waits for the node to start. Most starts finish sooner, so
 * their clients notice nothing.
 */
const HOLD_TIMEOUT_MS = 3_000;
const RETRY_AFTER_S = "1";
const EVENT_STREAM = "text/event-stream";

/** A held connection whose first bytes have been read. */
interface Waiting {
  readonly protocol: HttpProtocol;
  readonly first: Buffer;
  readonly connection: ConnectionInfo;
  readonly timer: NodeJS.Timeout;
}

interface Page {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/**
 * Holds the connections of a port while the node starts, and then passes them to the real server.
 * If the start takes too long, requests get status 503 with the reason.
 */
export class StartupServer implements PortServers {
  readonly http1: ConnectionAcceptor;
  readonly http2: ConnectionAcceptor;
  readonly #page: HttpServer;
  readonly #waiting = new Map<Socket, Waiting>();

  /** @param waitsFor returns a sentence that explains why the node is not ready */
  constructor(waitsFor: () => string) {
    this.#page = new HttpServer((request, response) => {
      request.resume();
      if (request.headers.accept === EVENT_STREAM) askToReconnect(response);
      else explain(response, waitsFor());
    });
    this.http1 = { accept: (...taken) => this.#hold("http1", ...taken) };
    this.http2 = { accept: (...taken) => this.#hold("http2", ...taken) };
  }

  /** Passes all waiting connections to these servers. */
  handOver(servers: PortServers): void {
    for (const socket of [...this.#waiting.keys()]) this.#pass(socket, servers);
    this.close();
  }

  close(): void {
    this.#page.close();
  }

  #hold(protocol: HttpProtocol, socket: Socket, first: Buffer, connection: ConnectionInfo): void {
    const timer = setTimeout(() => this.#pass(socket, this.#page), HOLD_TIMEOUT_MS);
    this.#waiting.set(socket, { protocol, first, connection, timer });
    socket.pause();
    socket.once("close", () => {
      clearTimeout(timer);
      this.#waiting.delete(socket);
    });
  }

  #pass(socket: Socket, servers: PortServers): void {
    const waiting = this.#waiting.get(socket);
    if (waiting === undefined || socket.destroyed) return;
    const { protocol, first, connection, timer } = waiting;
    clearTimeout(timer);
    this.#waiting.delete(socket);
    // Resume the socket before the HTTP/1 server gets it, since that server may pause it again. An
    // HTTP/2 session needs no resume, because it reads the socket itself.
    if (protocol === "http1") socket.resume();
    servers[protocol].accept(socket, first, connection);
  }
}

function explain(response: HttpResponse, message: string): void {
  const code = "NODE_STARTING";
  const body = JSON.stringify({ message, code, restate_code: null });
  const headers = {
    "content-type": "application/json",
    "retry-after": RETRY_AFTER_S,
    "stet-error": code,
  };
  answer(response, { status: ERRORS[code].status, headers, body });
}

/**
 * Responds with an empty event stream. An EventSource gives up after any status but 200, but
 * reconnects after a stream that ends.
 */
function askToReconnect(response: HttpResponse): void {
  const headers = { "content-type": EVENT_STREAM, "cache-control": "no-store" };
  answer(response, { status: 200, headers, body: "retry: 1000\n\n" });
}

function answer(response: HttpResponse, { status, headers, body }: Page): void {
  if ("stream" in response) {
    response.writeHead(status, headers);
    // Close the session, so that the next request reaches whichever server is active then.
    response.stream.session?.close();
  } else {
    response.writeHead(status, { ...headers, connection: "close" });
  }
  response.end(body);
}
