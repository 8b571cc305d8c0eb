import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

export const PERIOD_MS = 1_000;

/** One request, as the model has seen it. */
export interface ModelRequest {
  readonly atMs: number;
  readonly isRefused: boolean;
}

/** A language model on loopback that refuses each request above its rate. */
export class Model {
  readonly requests: ModelRequest[] = [];
  /** Until then it refuses everything, as an overloaded one does. */
  closedUntilMs = 0;
  readonly #rate: number;
  readonly #server = createServer((_request, response) => {
    const atMs = performance.now();
    const recent = this.requests.filter((each) => !each.isRefused && each.atMs > atMs - PERIOD_MS);
    const isRefused = recent.length >= this.#rate || atMs < this.closedUntilMs;
    this.requests.push({ atMs, isRefused });
    response.writeHead(isRefused ? 429 : 200).end();
  });

  /** @param rate requests in any period */
  constructor(rate: number) {
    this.#rate = rate;
  }

  /** Resolves with its address. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
