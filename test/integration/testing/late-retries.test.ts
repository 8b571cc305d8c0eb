// The real client retries against a real node, whose first answer gets lost.
import * as restate from "@restatedev/restate-sdk";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { connect } from "#libraries/page/index";
import { TestServer } from "#libraries/testing/index";

const runs: string[] = [];
const pay = async (_: unknown, name: string) => {
  runs.push(name);
  return name;
};
const unkept = restate.service({
  name: "Unkept",
  handlers: { pay },
  options: { idempotencyRetention: 0 },
});
const kept = restate.service({ name: "Kept", handlers: { pay } });
const order = restate.workflow({
  name: "Order",
  handlers: { run: pay },
  options: { workflowRetention: 0 },
});
let server: TestServer;

beforeAll(async () => {
  server = await TestServer.start({ services: [unkept, kept, order], logger: () => undefined });
});
afterAll(() => server.stop());
afterEach(() => void vi.unstubAllGlobals());

function clientThatLosesAnAnswer() {
  vi.stubGlobal("fetch", async (url: string, init: RequestInit) => {
    vi.unstubAllGlobals();
    await (await fetch(url, init)).text();
    throw new TypeError("fetch failed");
  });
  return connect({ url: server.baseUrl() });
}

function post(verb: string, name: string, age: string) {
  return fetch(`${server.baseUrl()}/restate/${verb}/Kept/pay`, {
    method: "POST",
    headers: { "content-type": "application/json", "idempotency-key": name, "stet-retry-age": age },
    body: JSON.stringify(name),
  });
}

const countOf = (name: string) => runs.filter((each) => each === name).length;
const TOO_LATE = { kind: "unreachable", status: 412 };

test("a call without a retention runs once, and its retry says that it may have run", async () => {
  const { call } = clientThatLosesAnAnswer().service<typeof unkept>("Unkept");

  await expect(call.pay("unkept")).rejects.toMatchObject(TOO_LATE);
  expect(countOf("unkept")).toBe(1);
});

test("a workflow without a retention runs once", async () => {
  const { call } = clientThatLosesAnAnswer().workflows<typeof order>("Order").get("1");

  await expect(call.run("order")).rejects.toMatchObject(TOO_LATE);
  expect(countOf("order")).toBe(1);
});

test("a send without a retention joins its call that has not ended", async () => {
  const { send } = clientThatLosesAnAnswer().service<typeof unkept>("Unkept");

  const sent = await send.pay("delayed", { delay: { hours: 1 } });

  expect(sent).toMatchObject({ status: "PreviouslyAccepted" });
});

test("a late retry gets a result that is still there", async () => {
  await post("call", "there", "0");

  const retry = await post("call", "there", "90000000");

  expect([await retry.json(), countOf("there")]).toEqual(["there", 1]);
});

test.each([
  ["call", "86365000", 200],
  ["call", "86365001", 412],
  ["send", "86365000", 202],
  ["send", "86365001", 412],
  ["call", "-1", 400],
  ["call", "1s", 400],
])("under a day's retention, an unknown %s of the age %s gets %i", async (verb, age, status) => {
  expect((await post(verb, `${verb} ${age}`, age)).status).toBe(status);
});
