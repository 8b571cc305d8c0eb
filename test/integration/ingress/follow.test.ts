// Earlier calls over typed gRPC, on a real node with handlers of the SDK: what they do, step by
// step, and how they are helped on from outside.
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import { Client, credentials, type ServiceError } from "@grpc/grpc-js";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { call, type Fields, follow, INGRESS } from "./typed-client.ts";

const orders = restate.service({
  name: "Orders",
  handlers: {
    ship: async (context: restate.Context, order: string) => {
      const weight = await context.run("weigh", () => 7);
      const { id, promise } = context.awakeable<string>();
      await context.run("ask", () => id);
      return `${order}: ${weight} kg, ${await promise}`;
    },
    refuse: async () => {
      throw new restate.TerminalError("no such order", { errorCode: 404 });
    },
    wait: async (context: restate.Context) => {
      await context.sleep({ hours: 1 });
    },
  },
});
const signup = restate.workflow({
  name: "Signup",
  handlers: {
    run: async (context: restate.WorkflowContext) => await context.promise<string>("confirmed"),
  },
});

let deployment: Http2Server;
let node: NodeProcess;
let client: Client;

beforeAll(async () => {
  deployment = createServer(restate.createEndpointHandler({ services: [orders, signup] }));
  await new Promise<void>((resolve) => {
    deployment.listen(0, "127.0.0.1", resolve);
  });
  node = await NodeProcess.start();
  client = new Client(new URL(node.ingress).host, credentials.createInsecure());
  const registered = await fetch(`${node.admin}/deployments`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ uri: `http://127.0.0.1:${(deployment.address() as AddressInfo).port}` }),
  });
  expect(registered.status).toBe(201);
});

afterAll(async () => {
  client?.close();
  await node?.dispose();
  deployment?.close();
});

const json = (text: string) => ({ json: { stringValue: text } });

async function send(service: string, handler: string, fields: Fields = {}): Promise<string> {
  const target = { service, handler, ...fields };
  const sent = await call(client, INGRESS, "Send", { call: { target, input: json("o-1") } });
  return String(sent["invocation_id"]);
}

/** Reads events until one is the last, or fits; the stream is cancelled then. */
async function read(request: Fields, isLast = (_: Fields) => false): Promise<Fields[]> {
  const stream = follow(client, request);
  const events: Fields[] = [];
  stream.on("error", () => {}); // Iterating rejects with it.
  for await (const event of stream) {
    events.push(event);
    if (isLast(event)) break;
  }
  stream.cancel();
  return events;
}

const stepOf = (event: Fields) => event["step"] as Fields | undefined;
const isAsked = (event: Fields) => stepOf(event)?.["name"] === "ask";
const refusalOf = (answer: Promise<unknown>) =>
  answer.then(
    () => expect.unreachable(),
    (error: ServiceError) => [error.code, error.details],
  );

test("an invocation is followed live, and goes on behind a cursor", async () => {
  const id = await send("Orders", "ship");
  const invocation = { invocation_id: id };
  const seen = await read({ invocation }, isAsked);
  const cursor = seen.at(-1)?.["cursor"];
  const asked = (await read({ invocation, cursor }, (event) => stepOf(event) !== undefined)).at(-1);
  const value = (stepOf(asked ?? {})?.["value"] as Fields)?.["json"] as Fields;
  const rest = read({ invocation, cursor });
  await call(client, INGRESS, "CompleteAwakeable", {
    awakeable_id: value["stringValue"],
    value: json("signed"),
  });
  const events = [...seen, ...(await rest)];
  const steps = events.flatMap((event): Fields[] => [stepOf(event) ?? []].flat());

  expect(steps.map((step) => step["index"] ?? 0)).toEqual(steps.map((_step, index) => index));
  expect(steps).toMatchObject([
    { type: "Input", value: json("o-1") },
    { type: "Run", name: "weigh" },
    { type: "Run", is_result: true, value: { json: { numberValue: 7 } } },
    { type: "Run", name: "ask" },
    { type: "Run", is_result: true },
    { type: "Signal", is_result: true, name: value["stringValue"], value: json("signed") },
    { type: "Output", value: json("o-1: 7 kg, signed") },
  ]);
  const last = events.at(-1);
  expect(last).toMatchObject({ end: { output: json("o-1: 7 kg, signed") } });
  expect(await read({ invocation, cursor: last?.["cursor"] })).toEqual([]);
});

test("the status of an invocation names its state, and why it failed", async () => {
  const failed = await send("Orders", "refuse");
  await read({ invocation: { invocation_id: failed } });
  const time = "2099-01-01T00:00:00Z";
  const later = { target: { service: "Orders", handler: "refuse" }, input: json("") };
  const scheduled = await call(client, INGRESS, "Send", { call: later, time });

  expect(await call(client, INGRESS, "Status", { invocation_id: failed })).toMatchObject({
    state: 7,
    target: { service: "Orders", handler: "refuse" },
    failure: { code: 404, message: "no such order" },
  });
  expect(await call(client, INGRESS, "Status", scheduled)).toMatchObject({
    state: 1,
    next_start_at: "2099-01-01T00:00:00.000Z",
  });
  expect(await refusalOf(call(client, INGRESS, "Send", { call: later, time: "noon" }))).toEqual([
    3,
    expect.stringContaining("noon"),
  ]);
});

test("promises are completed once and looked at, also before the workflow begins", async () => {
  const promise = { workflow: { workflow: "Signup", key: "eve" }, name: "confirmed" };
  expect(await call(client, INGRESS, "PeekPromise", promise)).toEqual({});
  await call(client, INGRESS, "CompletePromise", { promise, value: json("yes") });
  const again = call(client, INGRESS, "CompletePromise", { promise, failure: "no" });
  expect(await refusalOf(again)).toEqual([9, expect.stringContaining("already completed")]);
  expect(await call(client, INGRESS, "PeekPromise", promise)).toEqual({ value: json("yes") });

  const run = { target: { service: "Signup", key: "eve", handler: "run" }, input: json("") };
  expect(await call(client, INGRESS, "Call", run)).toMatchObject({ output: json("yes") });
});

test("a call that is cancelled ends its follower; a deadline ends only the wait", async () => {
  const id = await send("Orders", "wait");
  const invocation = { invocation_id: id };
  const deadline = { deadline: Date.now() + 100 };
  const waiting = call(client, INGRESS, "Attach", invocation, deadline);
  expect(await refusalOf(waiting)).toEqual([4, expect.anything()]);
  expect(await call(client, INGRESS, "Status", invocation)).not.toMatchObject({ state: 7 });

  const events = read({ invocation });
  await call(client, INGRESS, "Cancel", invocation);
  expect((await events).at(-1)).toMatchObject({ end: { failure: { code: 409 } } });
});

test("signals and cursors that fit nothing are refused", async () => {
  const target = { service: "Orders", handler: "wait" };
  const delayed = await call(client, INGRESS, "Send", { call: { target }, delay: "1h" });
  const signal = { invocation: delayed, name: "go", value: json("") };
  expect(await refusalOf(call(client, INGRESS, "SendSignal", signal))).toEqual([
    9,
    expect.stringContaining("has not begun"),
  ]);
  expect(await refusalOf(read({ invocation: delayed, cursor: "x" }))).toEqual([
    3,
    expect.stringContaining("no cursor"),
  ]);
  const unknown = { workflow: { workflow: "Signup", key: "nobody" } };
  expect(await refusalOf(read({ invocation: unknown }))).toEqual([
    5,
    expect.stringContaining("unknown"),
  ]);
});
