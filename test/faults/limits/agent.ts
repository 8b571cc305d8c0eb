import { once } from "node:events";
import { createServer, type Http2Server, type Http2Session } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";

interface Question {
  readonly tenant: string;
}

const serde = restate.serde.json as restate.Serde<unknown>;
const json = { inputSerde: serde, outputSerde: serde };

/** Handlers that ask a model, written with the official SDK and without any code for its rate. */
export class Agent {
  readonly #server: Http2Server;
  readonly #sessions = new Set<Http2Session>();
  #port = 0;

  constructor(modelUrl: string) {
    const ask = (context: restate.Context) =>
      context.run("ask the model", async () => {
        const { ok, status } = await fetch(modelUrl);
        if (!ok) throw new Error(`The model says ${status}`);
      });
    const metadata = { "stet.limit": "model/{$.tenant}" };
    // The first failure that counts ends such a call.
    const retryPolicy = { maxAttempts: 1, onMaxAttempts: "kill" } as const;
    const handlers = {
      byMetadata: restate.handlers.handler({ metadata }, ask),
      once: restate.handlers.handler({ metadata, retryPolicy }, ask),
      byScope: ask,
      byPermit: async (context: restate.Context, { tenant }: Question) => {
        const limits = { service: "stet.limits", ...json };
        const parameter = { limit: `model/${tenant}` };
        const permit = await context.genericCall({ ...limits, method: "acquire", parameter });
        await ask(context);
        context.genericSend({ ...limits, method: "release", parameter: { permit } });
      },
    };
    const services = [restate.service({ name: "Agent", handlers })];
    this.#server = createServer(
      restate.createEndpointHandler({ services, logger: () => undefined }),
    );
    this.#server.on("session", (session) => {
      this.#sessions.add(session.on("close", () => this.#sessions.delete(session)));
    });
  }

  /** Resolves with its address, which stays the same after a stop. */
  async start(): Promise<string> {
    await once(this.#server.listen(this.#port, "127.0.0.1"), "listening");
    this.#port = (this.#server.address() as AddressInfo).port;
    return `http://127.0.0.1:${this.#port}`;
  }

  /** Breaks all connections, and takes no new ones. */
  stop(): void {
    this.#server.close();
    for (const session of this.#sessions) session.destroy();
  }
}
