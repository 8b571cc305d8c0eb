import type { Socket } from "node:net";
import { ERRORS } from "#core/errors/index";
import type { ConnectionFacts } from "./connection-facts.ts";
import type { ConnectionTaker, PortServers, Protocol } from "./connection-server.ts";
import { type HttpResponse, HttpServer } from "./http-server.ts";

/** Most starts are over by then: who connects meanwhile is served, and notices nothing. */
const PATIENCE_MS = 3_000;
const RETRY_AFTER_S = "1";
const EVENT_STREAM = "text/event-stream";

/** A connection that has begun to speak. */
interface Waiting {
  readonly protocol: Protocol;
  readonly first: Buffer;
  readonly connection: ConnectionFacts;
  readonly timer: NodeJS.Timeout;
}

interface Page {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/**
 * Takes the connections of a port while the node starts. They wait for the server that is to come;
 * when that takes long, requests are told why with 503.
 */
export class WaitingRoom implements PortServers {
  readonly http1: ConnectionTaker;
  readonly http2: ConnectionTaker;
  readonly #page: HttpServer;
  readonly #waiting = new Map<Socket, Waiting>();

  /** @param waitsFor why the node is not ready, in a sentence */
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

  #hold(protocol: Protocol, socket: Socket, first: Buffer, connection: ConnectionFacts): void {
    const timer = setTimeout(() => this.#pass(socket, this.#page), PATIENCE_MS);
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
    // Resume first, since the server may pause again. A session of HTTP/2 reads by itself.
    if (protocol === "http1") socket.resume();
    servers[protocol].accept(socket, first, connection);
  }
}

function explain(response: HttpResponse, message: string): void {
  const body = JSON.stringify({ message, code: "NODE_STARTING", restate_code: null });
  const headers = { "content-type": "application/json", "retry-after": RETRY_AFTER_S };
  answer(response, { status: ERRORS.NODE_STARTING.status, headers, body });
}

/** An EventSource gives up after any status but 200, and comes back after a stream that ends. */
function askToReconnect(response: HttpResponse): void {
  const headers = { "content-type": EVENT_STREAM, "cache-control": "no-store" };
  answer(response, { status: 200, headers, body: "retry: 1000\n\n" });
}

function answer(response: HttpResponse, { status, headers, body }: Page): void {
  if ("stream" in response) {
    response.writeHead(status, headers);
    // The next request is to find who serves then.
    response.stream.session?.close();
  } else {
    response.writeHead(status, { ...headers, connection: "close" });
  }
  response.end(body);
}
