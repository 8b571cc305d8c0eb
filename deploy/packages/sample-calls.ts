/** Ordinary work for a node, so that its code cache also has the code that calls need. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import * as restate from "@restatedev/restate-sdk";

const counter = restate.object({
  name: "Counter",
  handlers: {
    async add(context: restate.ObjectContext, amount: number): Promise<void> {
      context.set("count", ((await context.get<number>("count")) ?? 0) + amount);
    },
  },
});

const sample = restate.service({
  name: "Sample",
  handlers: {
    async run(context: restate.Context): Promise<void> {
      const amount = await context.run(() => 1);
      await context.objectClient(counter, "called").add(amount);
      context.objectSendClient(counter, "sent").add(amount);
      await context.sleep(1);
    },
  },
});

/**
 * Registers a deployment with the node whose sockets are in this folder, and calls it.
 *
 * @throws Error if the node refuses a request
 */
export async function makeSampleCalls(sockets: string): Promise<void> {
  const handler = restate.createEndpointHandler({ services: [counter, sample], logger() {} });
  const deployment = createServer(handler).listen(0, "127.0.0.1");
  await once(deployment, "listening");
  try {
    const uri = `http://127.0.0.1:${(deployment.address() as AddressInfo).port}`;
    await post(join(sockets, "admin.sock"), "/deployments", { uri });
    for (const path of ["/Sample/run/send", "/Sample/run"]) {
      await post(join(sockets, "ingress.sock"), path, {});
    }
  } finally {
    deployment.close();
  }
}

async function post(socketPath: string, path: string, body: object): Promise<void> {
  const headers = { "content-type": "application/json", "idempotency-key": path };
  const sent = request({ socketPath, path, method: "POST", headers }).end(JSON.stringify(body));
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const answer = await text(response);
  if (String(response.statusCode).startsWith("2")) return;
  throw new Error(`POST ${path} has failed with status ${response.statusCode}: ${answer}`);
}
