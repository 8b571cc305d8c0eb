// The services that the console's benchmark shows, as a process: `node shop.ts PORT`.
import { createServer } from "node:http2";
import process from "node:process";
import { type Context, createEndpointHandler, object, service } from "@restatedev/restate-sdk";
import { HANDLERS, SHOPS } from "../console/stored-invocations.ts";
import { serveParent } from "./services.ts";

/** What a call does, besides its steps. */
export interface Plan {
  readonly plan?: "fail" | "wait" | "sleep";
  readonly steps?: number;
  readonly order: number;
}

const STEPS = ["reserve stock", "charge card", "send receipt"];
const DAY_MS = 24 * 3_600_000;

async function handle(context: Context, { plan, steps = STEPS.length, order }: Plan) {
  for (let step = 0; step < steps; step++) {
    await context.run(STEPS[step % STEPS.length] ?? "", () => {
      if (plan === "fail" && step === 1) throw new Error(`the bank timed out for order ${order}`);
      return step;
    });
  }
  if (plan === "wait") await context.awakeable().promise;
  if (plan === "sleep") await context.sleep(order % DAY_MS);
  return { order, state: "accepted" };
}

const services = Array.from({ length: SHOPS }, (_, index) => {
  const definition = {
    name: `Shop${index}`,
    metadata: { "stet.about": "order, customer=$.customer.email" },
    handlers: Object.fromEntries(HANDLERS.map((name) => [name, handle])),
    options: {
      inactivityTimeout: 100,
      retryPolicy: { initialInterval: 600_000, maxInterval: 600_000, maxAttempts: 1_000 },
    },
  };
  return index % 2 === 1 ? object(definition) : service(definition);
});

const port = Number(process.argv[2]);
const server = createServer(createEndpointHandler({ services, logger: () => {} }));
server.on("sessionError", () => {});
server.listen(port, "127.0.0.1", () => serveParent(port));
