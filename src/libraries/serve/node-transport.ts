import {
  createServer,
  type Http2ServerRequest,
  Http2ServerResponse,
  type Http2Session,
} from "node:http2";
import type { Server, Socket } from "node:net";
import {
  namesWorker,
  type RequestHandler,
  WORKER_HEADER,
  type WorkerTransport,
} from "./worker-transport.ts";

/** Serves the SDK's handler with `node:http2`. */
export class NodeTransport implements WorkerTransport {
  readonly requests = new Set<Http2ServerRequest>();
  readonly #sessions = new Set<Http2Session>();
  readonly #server: Server;

  constructor(handler: RequestHandler, workerName: string) {
    const options = { Http2ServerResponse: responseOf(workerName) };
    this.#server = createServer(options, (request, response) => {
      this.requests.add(request);
      request.stream.on("close", () => this.requests.delete(request));
      handler(request, response);
    }).on("session", (session) => {
      this.#sessions.add(session);
      session.on("close", () => this.#sessions.delete(session));
    });
  }

  accept(socket: Socket, first: Buffer): void {
    socket.pause();
    if (first.length > 0) socket.unshift(first);
    this.#server.emit("connection", socket);
  }

  refuseRequests(): void {
    // A GOAWAY that admitted further requests would lose them: Node.js stops reading an idle
    // connection after it.
    for (const session of this.#sessions) session.close();
  }
}

function responseOf(workerName: string): typeof Http2ServerResponse {
  return class extends Http2ServerResponse {
    override writeHead(status: number, ...rest: never[]): this {
      if (namesWorker(status)) this.setHeader(WORKER_HEADER, workerName);
      return super.writeHead(status, ...rest);
    }
  } as typeof Http2ServerResponse;
}
