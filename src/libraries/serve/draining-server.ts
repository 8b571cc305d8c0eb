/** The listener behind `serve`. It passes connections to an HTTP/2 server, and can drain. */
import { once } from "node:events";
import { type AddressInfo, createServer as createListener, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { CONNECTION_PREFACE } from "#http2/protocol";
import { NodeTransport } from "./node-transport.ts";
import { OwnTransport } from "./own-transport.ts";
import type { WorkerSettings } from "./settings.ts";
import type { RequestHandler, WorkerTransport } from "./worker-transport.ts";

/** Each node may open 64 connections at once. The system lowers this to its own maximum. */
const BACKLOG = 4_096;
/** A drain without open calls waits this long for peers that do not close their connections. */
const LINGER_MS = 1_000;
const POLL_MS = 10;
const HTTP1_REFUSAL =
  "HTTP/1.1 505 HTTP Version Not Supported\r\n" +
  "content-type: text/plain\r\nconnection: close\r\n\r\n" +
  "This worker speaks only HTTP/2. Register it without --use-http1.1, " +
  "give curl --http2-prior-knowledge, and probe it by TCP.\n";

export class DrainingServer {
  readonly #settings: WorkerSettings;
  // This listener is separate, because the `close` of an HTTP/2 server differs between versions.
  readonly #listener = createListener({ noDelay: true });
  readonly #sockets = new Set<Socket>();
  readonly #transport: WorkerTransport;
  /** Each of these passes a connection that has sent no preface yet to the HTTP/2 server. */
  readonly #undecided = new Map<Socket, () => void>();

  constructor(handler: RequestHandler, settings: WorkerSettings) {
    this.#settings = settings;
    const Transport = settings.transport === "own" ? OwnTransport : NodeTransport;
    this.#transport = new Transport(handler, settings.name);
    this.#listener.on("connection", (socket) => {
      this.#sockets.add(socket);
      socket.on("close", () => this.#sockets.delete(socket));
      this.#readPreface(socket);
    });
  }

  /** Each open call as its handler and its invocation, such as `Greeter/greet inv_…`. */
  get openCalls(): string[] {
    return Array.from(this.#transport.requests.values(), ({ url, headers }) =>
      `${url.replace(/^.*\/invoke\//, "")} ${headers["x-restate-invocation-id"] ?? ""}`.trim(),
    );
  }

  async listen(): Promise<AddressInfo> {
    const { host, port } = this.#settings;
    try {
      await once(this.#listener.listen({ host, port, backlog: BACKLOG }), "listening");
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const remedy =
        code === "EADDRINUSE"
          ? "End what listens there, or set another PORT. One call of serve takes all services"
          : "Set BIND_IP to an address of this machine, and PORT to one that you may open";
      const message = `Cannot listen on ${host}, port ${port} (${code}). ${remedy}`;
      throw Object.assign(new Error(message), { code });
    }
    return this.#listener.address() as AddressInfo;
  }

  /** Takes no more calls, and waits for the open ones. Returns those that the timeout cut off. */
  async drain(): Promise<string[]> {
    const giveUpAtMs = performance.now() + this.#settings.shutdownTimeoutMs;
    this.#listener.close();
    for (const accept of this.#undecided.values()) accept();
    this.#transport.refuseRequests();
    let busyAtMs = performance.now();
    while (this.#sockets.size > 0) {
      const nowMs = performance.now();
      if (this.#transport.requests.size > 0) busyAtMs = nowMs;
      if (nowMs >= Math.min(giveUpAtMs, busyAtMs + LINGER_MS)) break;
      await sleep(POLL_MS);
    }
    const cutOff = this.openCalls;
    for (const socket of this.#sockets) socket.destroy();
    return cutOff;
  }

  /** Tells a client of HTTP/1.1 what to do, since it would take HTTP/2's frames for garbage. */
  #readPreface(socket: Socket): void {
    let first = Buffer.alloc(0);
    const forget = () => {
      this.#undecided.delete(socket);
      socket.off("data", decide);
    };
    const accept = () => {
      forget();
      this.#transport.accept(socket, first);
    };
    const decide = (bytes: Buffer) => {
      first = Buffer.concat([first, bytes]);
      const start = first.toString("latin1", 0, CONNECTION_PREFACE.length);
      if (!CONNECTION_PREFACE.startsWith(start)) {
        forget();
        socket.setTimeout(LINGER_MS, () => socket.destroy()).end(HTTP1_REFUSAL);
        socket.resume();
      } else if (start.length === CONNECTION_PREFACE.length) accept();
    };
    this.#undecided.set(socket, accept);
    socket.on("data", decide).on("close", forget).on("error", forget);
  }
}
