/** Stands in for the model and the shop, and holds each request until the scenario answers. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { modelApiOf, type Reply } from "./model-apis.ts";

export interface HeldRequest {
  /** "model after 2" for a conversation with two tool results, or a path, such as "shop/find". */
  readonly name: string;
  readonly body: string;
  /** The shop answers with a string, and the model with a `Reply`. */
  answer(reply: Reply | string): void;
  fail(): void;
}

export class MockServices {
  /** The names of all requests, in the order of their arrival. */
  readonly requests: string[] = [];
  /** The requests that the scenario has not taken yet. */
  readonly held: HeldRequest[] = [];
  readonly #server = createServer((request, response) => {
    this.#hold(request, response).catch((error: unknown) => {
      this.requests.push(`unreadable (${error})`);
      response.writeHead(400).end();
    });
  });

  static async start(): Promise<MockServices> {
    const mock = new MockServices();
    await once(mock.#server.listen(0, "127.0.0.1"), "listening");
    return mock;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #hold(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = request.url ?? "";
    const body = await text(request);
    const api = modelApiOf(path);
    const name = api === undefined ? path.slice(1) : `model after ${api.countToolResults(body)}`;
    const sendJson = (status: number, json: unknown) =>
      response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(json));
    this.requests.push(name);
    this.held.push({
      name,
      body,
      answer(reply) {
        if (typeof reply === "string") response.end(reply);
        else sendJson(200, api?.encode(reply));
      },
      fail: () => sendJson(503, { error: { code: 503, message: "overloaded" } }),
    });
  }
}
