/** Handlers that rows of an outbox call, and what tests ask a node about them. */
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import type { NodeProcess } from "#fixtures/node-process";

export interface SeenCall {
  readonly id: string;
  readonly key: string | undefined;
  readonly payload: Buffer;
  readonly headers: Readonly<Record<string, string>>;
}

/** What a counter has got: `disorder` counts the numbers that did not follow the one before. */
export interface Tally {
  readonly count: number;
  readonly disorder: number;
}

const raw = { input: restate.serde.binary };

const counter = restate.object({
  name: "Counter",
  handlers: {
    add: async (context: restate.ObjectContext, number: number) => {
      const { count, disorder } = (await context.get<Tally>("tally")) ?? { count: 0, disorder: 0 };
      context.set("tally", { count: count + 1, disorder: disorder + Number(number !== count + 1) });
    },
    get: async (context: restate.ObjectContext) => context.get<Tally>("tally"),
  },
});

/** @param hasKeyedMailer `Mailer` is an object instead of a service */
export async function startShop(hasKeyedMailer = false) {
  /** By invocation: one whose end was not durable before a kill runs once more. */
  const seen = new Map<string, SeenCall>();
  const note = async (context: restate.Context, key: string | undefined) => {
    const { id, body, headers } = context.request();
    seen.set(id, { id, key, payload: Buffer.from(body), headers: Object.fromEntries(headers) });
  };
  const take = () =>
    restate.handlers.handler(raw, (context: restate.Context) => note(context, undefined));
  const services = [
    counter,
    hasKeyedMailer
      ? restate.object({ name: "Mailer", handlers: { send: async () => undefined } })
      : restate.service({ name: "Mailer", handlers: { send: take() } }),
    restate.service({
      name: "Vault",
      handlers: { open: take() },
      options: { ingressPrivate: true },
    }),
    restate.workflow({
      name: "Order",
      handlers: { run: (context: restate.WorkflowContext) => note(context, context.key) },
    }),
  ];
  const server = createServer(restate.createEndpointHandler({ services, logger: () => undefined }));
  server.on("session", (session) => session.on("error", () => undefined));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { uri, seen, close: () => void server.close() };
}

export async function askAdmin(
  { admin }: NodeProcess,
  method: string,
  path: string,
  body?: unknown,
) {
  const response = await fetch(`${admin}${path}`, {
    method,
    headers: { "content-type": "application/json", accept: "application/json" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  const json = text.startsWith("{") ? JSON.parse(text) : undefined;
  return { status: response.status, text, json, location: response.headers.get("location") };
}

/** After all calls that the key has got so far. */
export async function tallyOf({ ingress }: NodeProcess, key: string): Promise<Tally | null> {
  const response = await fetch(`${ingress}/Counter/${key}/get`, { method: "POST" });
  return (await response.json()) as Tally | null;
}
