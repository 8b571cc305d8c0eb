// Limits by metadata on a real node, as callers over HTTP and gRPC and operators meet them.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { Client, credentials, Metadata, type ServiceError, status } from "@grpc/grpc-js";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";
import { encoder, INGRESS } from "./typed-client.ts";

let running = 0;
let runningMax = 0;
const printer = restate.service({
  name: "Printer",
  metadata: { "stet.concurrency": "1" },
  handlers: {
    print: async (context: restate.Context) => {
      runningMax = Math.max(runningMax, ++running);
      await context.run("print", () => undefined);
      running--;
    },
  },
});
const model = restate.service({
  name: "Model",
  metadata: { "stet.limit": "model/{header.x-tenant}" },
  handlers: { ask: async () => undefined },
});
const agent = restate.service({
  name: "Agent",
  handlers: {
    step: async (context: restate.Context) => {
      const serde = restate.serde.json as restate.Serde<unknown>;
      const json = { inputSerde: serde, outputSerde: serde };
      const parameter = { limit: "steps" };
      await context.genericCall({ service: "stet.limits", method: "acquire", parameter, ...json });
    },
  },
});

const services = [printer, model, agent];
const server = createServer(restate.createEndpointHandler({ services, logger() {} }));
let node: NodeProcess;

async function admin(method: string, path: string, value?: unknown): Promise<unknown> {
  const body = value === undefined ? null : JSON.stringify(value);
  const headers = { accept: "application/json", "content-type": "application/json" };
  const response = await fetch(`${node.admin}${path}`, { method, headers, body });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return response.json();
}

const post = (path: string, headers = {}) =>
  fetch(`${node.ingress}/${path}`, { method: "POST", headers });

beforeAll(async () => {
  node = await NodeProcess.start();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const rules = [
    { pattern: "model/*", rates: ["1/1d"], max_waiting: 0 },
    { pattern: "steps", rates: ["1/1d"] },
  ];
  await admin("PUT", "/stet/rule-sets/test", { rules });
  const { port } = server.address() as AddressInfo;
  await admin("POST", "/deployments", { uri: `http://127.0.0.1:${port}` });
});

afterAll(async () => {
  await node.dispose();
  server.close();
});

test("a short form holds from the first call after the registration", async () => {
  const answers = await Promise.all(Array.from({ length: 8 }, () => post("Printer/print")));

  expect(answers.every(({ ok }) => ok)).toBe(true);
  expect(runningMax).toBe(1);
});

test("every way in passes on a refusal, and says when to try again", async () => {
  const tenant = { "x-tenant": "a@b" };
  expect((await post("Model/ask", tenant)).status).toBe(200);
  const client = new Client(new URL(node.ingress).host, credentials.createInsecure());
  onTestFinished(() => client.close());
  const send = (headers: Readonly<Record<string, string>>) => {
    const metadata = new Metadata();
    for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
    const encode = encoder("stet.ingress.v1.SendRequest");
    const message = { call: { target: { service: "Model", handler: "ask" } } };
    return new Promise<ServiceError | null>((resolve) => {
      client.makeUnaryRequest(`/${INGRESS}/Send`, encode, String, message, metadata, resolve);
    });
  };

  const overHttp = await post("Model/ask/send", tenant);
  expect([overHttp.status, overHttp.headers.has("retry-after")]).toEqual([429, true]);
  const overGrpc = await send(tenant);
  expect(overGrpc?.code).toBe(status.RESOURCE_EXHAUSTED);
  expect(overGrpc?.metadata.get("retry-after")).toEqual([expect.stringMatching(/^\d+$/)]);
  const call = { service: "Model", handler: "ask", headers: tenant };
  await expect(admin("POST", "/stet/invocations", call)).rejects.toThrow(/^429 /);

  expect((await send({ "stet-priority": "0" }))?.details).toContain("bad header stet-priority");
  expect(await send({ "x-tenant": "other", "stet-priority": "1" })).toBeNull();
});

test("a handler that waits for a permit is shown so, and is no lost wait", async () => {
  await post("Agent/step");
  const id = (await post("Agent/step/send")).headers.get("x-restate-id");

  await eventually(async () => {
    expect(await admin("GET", `/stet/invocations/${id}`)).toMatchObject({
      waiting_for: [{ kind: "limit", path: "steps" }],
    });
  });

  expect(await admin("GET", "/stet/invocations?show=waits:lost")).toMatchObject({
    invocations: [],
  });
});

test("a deleted rule takes its count of refusals with it", async () => {
  const scrape = async () => (await fetch(`${node.node}/metrics`)).text();
  const rules = [{ pattern: "model/leaves", rates: ["1/1d"], max_waiting: 0 }];
  await admin("PUT", "/stet/rule-sets/tenant", { rules });
  for (const tenant of ["leaves", "leaves", "stays", "stays"]) {
    await post("Model/ask", { "x-tenant": tenant });
  }
  expect(await scrape()).toMatch(/^stet_limit_refusals_total.*"model\/leaves"/m);

  await admin("PUT", "/stet/rule-sets/tenant?replace=true", { rules: [] });

  expect(await scrape()).not.toMatch(/^stet_limit_refusals_total.*"model\/leaves"/m);
  expect(await scrape()).toMatch(/^stet_limit_refusals_total.*"model\/\*"/m);
});
