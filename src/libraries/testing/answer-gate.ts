import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

const GATE = Symbol("answer gate");
/** A step that writes its draft is not the test, and needs its answers to get as far again. */
const STEP_REQUEST = /^POST \/stet\.streams\/\S*[?&]token=/;
const LINE_BYTES_MAX = 2_048;

/** Options that put a gate before a test server. It is no part of what tests are offered. */
export function withGate(gate: AnswerGate | undefined): object {
  return { [GATE]: gate };
}

export function gateOf(options: object): AnswerGate | undefined {
  return (options as { readonly [GATE]?: AnswerGate })[GATE];
}

/**
 * Stands before the ports of a test server, counts what a test asks, and can hold the answers back.
 * It passes bytes on, so it serves every client and protocol.
 */
export class AnswerGate {
  readonly #servers: Server[] = [];
  readonly #onRequest: ((count: number) => void) | undefined;
  /** How often the test has turned to the server, and when for the last time. */
  lastRequest = { count: 0, atMs: performance.now() };
  /** What is to be passed on later; undefined while nothing is held back. */
  #held: (() => void)[] | undefined;

  constructor(onRequest?: (count: number) => void) {
    this.#onRequest = onRequest;
  }

  /** Whether an answer waits. */
  get isHolding(): boolean {
    return this.#held !== undefined && this.#held.length > 0;
  }

  noteRequest(): void {
    this.lastRequest = { count: this.lastRequest.count + 1, atMs: performance.now() };
    this.#onRequest?.(this.lastRequest.count);
  }

  hold(): void {
    this.#held ??= [];
  }

  release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const pass of held) pass();
  }

  /** @returns the port that leads to that of the node */
  async standBefore(
    nodePort: number,
    place: { readonly host: string; readonly port: number },
  ): Promise<number> {
    const server = createServer({ noDelay: true }, (client) => {
      this.#join(client, connect({ host: place.host, port: nodePort, noDelay: true }));
    });
    this.#servers.push(server);
    await once(server.listen(place).unref(), "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Connections end when the node ends them. */
  closePorts(): void {
    this.release();
    for (const server of this.#servers.splice(0)) server.close();
  }

  #join(client: Socket, node: Socket): void {
    let isAsking = false;
    let isOfStep = false;
    client.on("data", (chunk: Buffer) => {
      if (!isAsking) isOfStep = STEP_REQUEST.test(chunk.toString("latin1", 0, LINE_BYTES_MAX));
      if (!isAsking && !isOfStep) this.noteRequest();
      isAsking = true;
    });
    client.pipe(node);
    node.on("data", (chunk) => {
      isAsking = false;
      if (isOfStep) client.write(chunk);
      else this.#pass(() => client.write(chunk));
    });
    node.on("close", () => this.#pass(() => client.end()));
    client.on("close", () => node.destroy());
    // An error closes its socket, and so the other one.
    for (const socket of [client, node]) socket.unref().on("error", () => undefined);
  }

  #pass(pass: () => void): void {
    if (this.#held === undefined) pass();
    else this.#held.push(pass);
  }
}
