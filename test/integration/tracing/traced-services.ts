/** A deployment whose calls leave every kind of span, and what tests ask of its server. */

import { once } from "node:events";
import { createServer, type IncomingHttpHeaders } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import type { NodeProcess } from "#fixtures/node-process";
import { perFile } from "#fixtures/per-file";

export const CALLER_ID = "00f067aa0ba902b7";

const failed = perFile(new Set<string>());

const stock = restate.object({
  name: "Stock",
  handlers: {
    take: async (): Promise<void> => {},
    refuse: async (): Promise<void> => {
      throw new restate.TerminalError("sold out", { errorCode: 409 });
    },
  },
  // No row is left from which the end could be read.
  options: { journalRetention: 0, idempotencyRetention: 0 },
});

const order = restate.service({
  name: "Order",
  handlers: {
    place: async (context: restate.Context, key: string): Promise<void> => {
      await context.run("pay", () => {
        if (failed.has(key)) return;
        failed.add(key);
        throw new Error("the bank is away");
      });
      await context.objectClient(stock, key).take();
      await context.sleep(20, "rest");
      context.objectSendClient(stock, key).refuse(restate.rpc.sendOpts({ delay: 1_000 }));
    },
    nothing: async (): Promise<void> => {},
  },
  options: { retryPolicy: { initialInterval: 10 } },
});

/** Suspends at once, and holds its key until an awakeable is resolved. */
const desk = restate.object({
  name: "Desk",
  handlers: {
    wait: async (context: restate.ObjectContext): Promise<void> => {
      const { id, promise } = context.awakeable();
      awakeables.set(context.key, id);
      await promise;
      await context.objectClient(stock, context.key).take();
    },
    next: async (): Promise<void> => {},
  },
  options: { inactivityTimeout: { milliseconds: 1 } },
});

/** By the key of `Desk`. */
export const awakeables = perFile(new Map<string, string>());

export async function serveTraced(
  services: restate.EndpointOptions["services"] = [order, stock, desk],
) {
  const requests: IncomingHttpHeaders[] = [];
  const handle = restate.createEndpointHandler({ services, logger: () => {} });
  const server = createServer((request, response) => {
    requests.push(request.headers);
    handle(request, response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    /** Headers of the attempts of an invocation. */
    attemptsOf: (id: string) => requests.filter((each) => each["x-restate-invocation-id"] === id),
    register: (node: NodeProcess) => post(`${node.admin}/deployments`, { uri }),
    close: () => server.close(),
  };
}

export async function post(url: string, body: unknown, own: Record<string, string> = {}) {
  const headers = { "content-type": "application/json", accept: "application/json", ...own };
  const answer = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${url} answered ${answer.status}: ${text}`);
  return { id: answer.headers.get("x-restate-id") ?? "", text };
}

export function newTrace(flags = "01") {
  const traceId = crypto.randomUUID().replaceAll("-", "");
  return { traceId, headers: { traceparent: `00-${traceId}-${CALLER_ID}-${flags}` } };
}
