/** Writers and readers on plain sockets, so that the node has most of the machine. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";

const CONNECTIONS_MAX = 500;

/** Sends requests without waiting for earlier ones, each on a connection that is free. */
export class Writer {
  readonly #port: number;
  readonly #sockets: Socket[] = [];
  readonly #free: Socket[] = [];
  readonly #waiting: string[] = [];
  #openCount = 0;
  #onIdle: (() => void) | undefined;

  constructor(port: number) {
    this.#port = port;
  }

  send(method: string, name: string, body: string, closes = false): void {
    this.request(`${method} /stet.streams/${name}`, body, closes);
  }

  /** @param line the method and the path */
  request(line: string, body: string, closes = false): void {
    const fields = `host: bench\r\ncontent-type: application/json\r\nstream-closed: ${closes}`;
    const head = `${fields}\r\ncontent-length: ${body.length}`;
    const request = `${line} HTTP/1.1\r\n${head}\r\n\r\n${body}`;
    this.#openCount++;
    const hasRoom = this.#sockets.length < CONNECTIONS_MAX;
    const socket = this.#free.pop() ?? (hasRoom ? this.#connect() : undefined);
    if (socket === undefined) this.#waiting.push(request);
    else socket.write(request, "latin1");
  }

  /** Resolves when all requests are answered. */
  async idle(): Promise<void> {
    if (this.#openCount === 0) return;
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
    });
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #connect(): Socket {
    const socket = connect({ host: "127.0.0.1", port: this.#port, noDelay: true });
    this.#sockets.push(socket);
    return socket.on("data", (answer: Buffer) => {
      if (answer.toString("latin1", 9, 11) !== "20") throw new Error(`Refused: ${answer}`);
      const request = this.#waiting.shift();
      if (request === undefined) this.#free.push(socket);
      else socket.write(request, "latin1");
      if (--this.#openCount === 0) this.#onIdle?.();
    });
  }
}

/** Calls `send` at a fixed rate, however long the answers take. */
export async function atRate(perSecond: number, count: number, send: (index: number) => void) {
  const startMs = performance.now();
  for (let sent = 0; sent < count; await sleep(1)) {
    const due = Math.min(count, ((performance.now() - startMs) * perSecond) / 1_000);
    for (; sent < due; sent++) send(sent);
  }
}

/** A message of the size that the AI SDK sends for a token, with the time of its sending. */
export function token(): string {
  return `{"type":"text-delta","id":"0","delta":" token","at":${performance.now().toFixed(2)}}`;
}

export interface Following {
  /** Resolves when the reader has seen that the stream is closed. */
  readonly closed: Promise<void>;
}

/** Follows a stream, and resolves at its first event. It notes the delay of each token. */
export async function follow(port: number, name: string, delaysMs?: number[]): Promise<Following> {
  const socket = connect({ host: "127.0.0.1", port });
  socket.write(`GET /stet.streams/${name}?offset=-1&live=sse HTTP/1.1\r\nhost: bench\r\n\r\n`);
  const [head] = await once(socket, "data");
  if (!`${head}`.startsWith("HTTP/1.1 200")) throw new Error(`Refused: ${head}`);
  const { promise: closed, resolve } = Promise.withResolvers<void>();
  socket.on("data", (bytes: Buffer) => {
    if (delaysMs !== undefined) {
      for (const [, at] of bytes.toString("latin1").matchAll(/"at":([\d.]+)\}/g)) {
        delaysMs.push(performance.now() - Number(at));
      }
    }
    if (!bytes.includes("streamClosed")) return;
    socket.destroy();
    resolve();
  });
  return { closed };
}
