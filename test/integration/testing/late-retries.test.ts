// The real client retries against a real node, whose first answer gets lost.
import { once } from "node:events";
import { connect as openSession } from "node:http2";
import { type AddressInfo, createServer, connect as dial } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { eventually } from "#fixtures/eventually";
import { findFreePorts } from "#fixtures/free-ports";
import { ingest } from "#libraries/client/index";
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
const busy = restate.service({
  name: "Busy",
  metadata: { "stet.singleton": "refuse" },
  handlers: { pay: async (context: restate.Context) => await context.awakeable().promise },
});
const declining = restate.service({
  name: "Declining",
  handlers: {
    pay: (_: unknown, errorCode: number) =>
      Promise.reject(new restate.TerminalError("declined", { errorCode })),
  },
});
let server: TestServer;

beforeAll(async () => {
  const services = [unkept, kept, order, busy, declining];
  server = await TestServer.start({ services, logger: () => undefined });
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

function post(verb: string, name: string, age: string, service = "Kept") {
  return fetch(`${server.baseUrl()}/restate/${verb}/${service}/pay`, {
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

test("a late retry of a refused send does not count as accepted", async () => {
  const id = (await post("send", "first", "0", "Busy")).headers.get("x-restate-id");
  const stage = () => fetch(`${server.baseUrl()}/restate/invocation/${id}/status`);
  await expect.poll(async () => (await stage()).json()).toMatchObject({ stage: "started" });
  expect((await post("call", "refused", "0", "Busy")).status).toBe(409);

  expect((await post("send", "refused", "90000000", "Busy")).status).toBe(412);
});

test.each([200, 204, 304])(
  "a failure with the code %i reaches the client as one",
  async (status) => {
    const { call } = clientThatLosesAnAnswer().service<typeof declining>("Declining");

    await expect(call.pay(status)).rejects.toMatchObject({ kind: "failed", status });
  },
);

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

/** The first address passes on no answer after the node's first bytes, and closes after the run. */
async function ingestThroughBreak(service: string, name: string): Promise<void> {
  const { host, hostname, port } = new URL(server.baseUrl());
  await using proxy = createServer((client) => {
    const node = dial(Number(port), hostname);
    for (const socket of [client, node]) socket.on("error", () => undefined);
    client.pipe(node).once("data", (settings) => client.write(settings));
    const url = `${server.baseUrl()}/restate/invocation/${service}/pay/${name}/attach`;
    void eventually(() => expect(countOf(name)).toBe(1))
      .then(() => fetch(url))
      .finally(() => [client.destroy(), node.destroy()]);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const to = [`127.0.0.1:${(proxy.address() as AddressInfo).port}`, host];
  const records = [{ offset: 0, service, handler: "pay", input: name, idempotencyKey: name }];
  await ingest({ to, producer: name, records });
}

test("ingest resends a record within its retention, and ends rather than resend it later", async () => {
  await ingestThroughBreak("Kept", "resent");
  await expect(ingestThroughBreak("Unkept", "doubted")).rejects.toThrow(/0 to 0 .* may have run/);

  expect(["resent", "doubted"].map(countOf)).toEqual([1, 1]);
});

test("ingest sends a record without a retention that has reached no node", async () => {
  const [unused] = await findFreePorts(1);
  const to = [`127.0.0.1:${unused}`, new URL(server.baseUrl()).host];
  const records = [{ offset: 0, service: "Unkept", handler: "pay", input: "unsent" }];

  await ingest({ to, producer: "unsent", records });

  await eventually(() => expect(countOf("unsent")).toBe(1));
});

test.each(["stet-retry-age", "stet-retried-offset"])(
  "an unreadable %s ends a stream",
  async (name) => {
    const session = openSession(server.baseUrl());
    const call = {
      ":method": "POST",
      ":path": "/stet.ingress.v1.Ingress/Ingest",
      "content-type": "application/grpc",
    };
    const stream = session.request({ ...call, [name]: "1e3" }).end();
    const answer: Record<string, string> = {};
    for (const part of ["response", "trailers"]) stream.on(part, (it) => Object.assign(answer, it));

    await once(stream.resume(), "close");
    session.close();

    expect([answer["grpc-status"], answer["grpc-message"]]).toEqual([
      "3",
      expect.stringContaining(name),
    ]);
  },
);
