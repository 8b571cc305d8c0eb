// The Durable Streams protocol on three nodes, and what Stet adds to it. Needs the built server.
import { once } from "node:events";
import { connect, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { DurableStream, IdempotentProducer } from "@durable-streams/client";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { findFreePorts } from "#fixtures/free-ports";
import type { NodeProcess } from "#fixtures/node-process";
import { describeConformance, SUITE_SETTINGS } from "./conformance.ts";
import { EventReader } from "./event-reader.ts";
import { startNodes } from "./stream-nodes.ts";

const JSON_TYPE = { "content-type": "application/json" };
const SSE = "offset=-1&live=sse";
const nodes: NodeProcess[] = [];
/** The port of streams of the first node. */
let published: string;
/** The handler `step` gives the test the path of its writer, and commits the draft that it gets. */
const step = { begin: Promise.withResolvers<string>(), draft: Promise.withResolvers<string>() };

function callStream<T>(context: restate.Context, key: string, method: string, parameter: object) {
  const json = restate.serde.json as restate.Serde<unknown>;
  const serdes = { inputSerde: json, outputSerde: json };
  const call = { service: "stet.streams", key, method, parameter, ...serdes };
  return context.genericCall(call) as Promise<T>;
}

const chat = restate.service({
  name: "Chat",
  handlers: {
    share: async (context: restate.Context, { key, ...rest }: { key: string }) =>
      await callStream(context, key, "share", rest),
    async step(context: restate.Context, key: string) {
      const { begin } = await callStream<{ begin: string }>(context, key, "open", {});
      step.begin.resolve(begin);
      const draft = await context.run(() => step.draft.promise);
      await callStream(context, key, "commit", { draft });
    },
  },
});
const handlers = createServer(restate.createEndpointHandler({ services: [chat], logger() {} }));

beforeAll(async () => {
  await once(handlers.listen(0, "127.0.0.1"), "listening");
  const [port] = await findFreePorts(1);
  published = `http://127.0.0.1:${port}`;
  const own = [
    { STET_STREAMS__BIND_ADDRESS: `127.0.0.1:${port}`, STET_AUDIT__INCLUDE_CALLS: "true" },
    { STET_INGRESS__TRANSPORT: "node" },
  ];
  await startNodes(nodes, 3, (index) => ({ ...SUITE_SETTINGS, ...own[index] }));
  const uri = `http://127.0.0.1:${(handlers.address() as AddressInfo).port}`;
  expect((await send("POST", `${nodes[0]?.admin}/deployments`, { uri })).status).toBe(201);
});

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.dispose()));
  handlers.close();
});

function send(method: string, url: string, body?: unknown, headers: object = {}) {
  const content = body === undefined ? {} : { body: JSON.stringify(body) };
  return fetch(url, { method, headers: { ...JSON_TYPE, ...headers }, ...content });
}

async function statusOf(...request: Parameters<typeof send>): Promise<number> {
  const answer = await send(...request);
  await answer.body?.cancel();
  return answer.status;
}

async function jsonOf<T>(answer: Promise<Response>): Promise<T> {
  return (await (await answer).json()) as T;
}

const urlOf = (name: string, node = 0) => `${nodes[node]?.ingress}/stet.streams/${name}`;
const bearer = (token: string) => ({ authorization: `Bearer ${token}` });
const share = (key: string, rest = {}) =>
  jsonOf<{ path: string; token: string }>(
    send("POST", `${nodes[0]?.ingress}/Chat/share`, { key, ...rest }),
  );

describeConformance(nodes);

test("a client's producer writes a draft, and a second run takes the first one back", async () => {
  const called = send("POST", `${nodes[0]?.ingress}/Chat/step`, "@acme/chat/ü 1");
  const begin = published + (await step.begin.promise);
  const url = urlOf("@acme/chat/%C3%BC%201", 1);
  const [all, committed] = await Promise.all(
    ["all", "committed"].map(
      async (view) => new EventReader((await fetch(`${url}?${SSE}&view=${view}`)).body),
    ),
  );
  const run = async (...words: string[]) => {
    const draft = await jsonOf<{ id: string; path: string }>(send("POST", begin));
    const stream = await DurableStream.connect({ url: published + draft.path });
    const producer = new IdempotentProducer(stream, "step", { autoClaim: true });
    for (const word of words) producer.append(JSON.stringify(word));
    await producer.flush();
    return { id: draft.id, url: published + draft.path, producer };
  };

  const first = await run("Do", "not", "ship");
  const second = await run("Yes", "please");
  const refused = {
    late: await statusOf("POST", first.url, "late"),
    close: await statusOf("POST", second.url, "end", { "stream-closed": "true" }),
    text: await statusOf("POST", second.url, "a", { "content-type": "text/plain" }),
    read: await statusOf("GET", second.url),
    delete: await statusOf("DELETE", second.url),
    create: await statusOf("PUT", second.url),
    writer: await statusOf("GET", begin),
  };
  // It would claim one epoch after the other, if it could.
  await expect(first.producer.close()).rejects.toThrow();
  step.draft.resolve(second.id);
  expect((await called).status).toBe(200);
  await send("POST", url, undefined, { "stream-closed": "true" });
  await Promise.all([all?.ended, committed?.ended]);

  const forbidden = { late: 403, close: 403, read: 403, delete: 403, create: 403, writer: 403 };
  expect(refused).toEqual({ ...forbidden, text: 400 });
  expect(all?.messages).toEqual(["Do", "not", "ship", { stet: "reset", drop: 3 }, "Yes", "please"]);
  expect(committed?.messages).toEqual(["Yes", "please"]);
});

test("an EventSource resumes after its last id, and gets 204 at the end", async () => {
  const url = urlOf("resumed");
  const created = await send("PUT", url, [1, 2]);
  await send("POST", url, [3], { "stream-closed": "true" });
  const resume = (id: string | null) =>
    send("GET", `${url}?${SSE}`, undefined, { "last-event-id": id });

  const reader = new EventReader((await resume(created.headers.get("stream-next-offset"))).body);
  await reader.ended;

  expect(reader.messages).toEqual([3]);
  expect([(await resume(reader.lastId)).status, (await resume("7")).status]).toEqual([204, 400]);
});

test("an EventSource that has missed only the close is told of it, and then gets 204", async () => {
  const url = urlOf("missed");
  const end = (await send("PUT", url, [1])).headers.get("stream-next-offset");
  await send("POST", url, undefined, { "stream-closed": "true" });
  const resume = (id: string | null) =>
    send("GET", `${url}?${SSE}`, undefined, { "last-event-id": id });

  const events = await (await resume(end)).text();

  expect(events).toContain('"streamClosed":true');
  const id = /^id:(.*)$/m.exec(events)?.[1] ?? "";
  expect((await resume(id)).status).toBe(204);
  expect(await (await send("GET", `${url}?offset=${id}`)).json()).toEqual([]);
});

test("a page of another origin sees the headers, and no answer can run in a browser", async () => {
  const url = urlOf("page");
  await send("PUT", url, "<script>", { "content-type": "text/html" });

  const { headers } = await send("GET", url, undefined, { origin: "http://shop.example" });

  expect(Object.fromEntries(headers)).toMatchObject({
    "access-control-allow-origin": "http://shop.example",
    "access-control-expose-headers": expect.stringMatching(/stream-next-offset.*etag/),
    "content-security-policy": "sandbox; default-src 'none'",
    "cache-control": "private, no-cache",
  });
});

test.each([
  ["max-append-size", "POST", "bounds", {}, "x".repeat(1024 * 1024), 413],
  ["128 characters", "POST", "bounds", { "stream-seq": "1".repeat(129) }, 1, 400],
  ["256 characters", "PUT", "bounds", { "content-type": `a/${"b".repeat(255)}` }, 1, 400],
  ["from 0 to 3162240000", "PUT", "bounds", { "stream-ttl": "3162240001" }, 1, 400],
  ["512 bytes", "PUT", "n".repeat(513), {}, 1, 400],
  ["percent-encoded", "PUT", "%ff", {}, 1, 400],
  ["forks", "PUT", "fork", { "stream-forked-from": "/stet.streams/page" }, 1, 400],
  ["subscriptions", "PUT", "__ds/subscriptions/a", {}, {}, 400],
])("a refusal names its cause: %s", async (cause, method, name, headers, body, code) => {
  const refusal = await jsonOf(send(method, urlOf(name), body, headers));

  expect(refusal).toMatchObject({ code, message: expect.stringContaining(cause) });
});

describe("the port of streams", () => {
  test("serves nothing else, and nothing without the right signed token", async () => {
    const [{ path, token }, appending] = await Promise.all([
      share("shared"),
      share("shared", { access: "append" }),
    ]);
    const url = `${published}/stet.streams/shared`;
    const altered = `${token.slice(0, -1)}${token.endsWith("A") ? "B" : "A"}`;

    expect({
      query: await statusOf("GET", published + path),
      header: await statusOf("GET", url, undefined, bearer(token)),
      appended: await statusOf("POST", published + appending.path, 1),
      probe: await statusOf("GET", `${published}/restate/health`),
      none: await statusOf("GET", url),
      altered: await statusOf("GET", `${url}?token=${altered}`),
      alteredAtOpenPort: await statusOf("GET", urlOf("shared"), undefined, bearer(altered)),
      other: await statusOf("GET", `${url}2?token=${token}`),
      scoped: await statusOf("GET", `${published}/stet.streams/@acme/shared?token=${token}`),
      readerAppends: await statusOf("POST", published + path, 1),
      deleted: await statusOf("DELETE", published + appending.path),
      call: await statusOf("POST", `${published}/Chat/share`, { key: "a" }),
      wrongLink: await statusOf("POST", `${published}/stet.links/${token}/resolve`),
    }).toEqual({
      ...{ query: 200, header: 200, appended: 204, probe: 200, call: 404 },
      ...{ none: 401, wrongLink: 401, altered: 401, alteredAtOpenPort: 401 },
      ...{ other: 403, scoped: 403, readerAppends: 403, deleted: 403 },
    });
  });

  test("keeps callers to their roles, limits and rates, and audits them", async () => {
    let admin = {};
    const create = async (name: string, rest: object) => {
      const url = `${nodes[0]?.admin}/stet/access/tokens`;
      const created = send("POST", url, { name, roles: ["caller"], ...rest }, admin);
      return bearer((await jsonOf<{ token: string }>(created)).token);
    };
    admin = await create("admin", { roles: ["admin"] });
    const limits = { services: ["stet.streams"], scopes: ["acme"], keys: ["chat/*"] };
    const limited = await create("limited", { limits });
    const [slow, viewer] = [
      await create("slow", { limits: { rate: "1/h" } }),
      await create("viewer", { roles: ["reader"] }),
    ];
    const ask = (method: string, name: string, as: object) =>
      statusOf(method, `${published}/stet.streams/${name}`, undefined, as);

    expect([
      await ask("PUT", "@acme/chat/2", limited),
      await ask("PUT", "@acme/other", limited),
      await ask("PUT", "chat/2", limited),
      await ask("GET", "@acme/chat/2", viewer),
      await ask("GET", "@acme/chat/2", slow),
      await ask("GET", "@acme/chat/2", slow),
      await ask("GET", "@acme/chat/3?token=stet_signed.wrong", {}),
    ]).toEqual([201, 403, 403, 403, 200, 429, 401]);
    const audited = await eventually(async () => {
      const url = `${nodes[0]?.admin}/stet/audit/lines`;
      const lines = await (await send("GET", url, undefined, admin)).text();
      expect(lines).toMatch(/write_stream.*@acme\/chat\/2.*done/);
      expect(lines).toMatch(/write_stream.*@acme\/other.*refused/);
      expect(lines).toMatch(/read_stream.*@acme\/chat\/3.*SIGNED_TOKEN_INVALID/);
      return lines;
    });
    expect(audited + nodes[0]?.log).not.toContain("stet_signed");

    const url = `${published}/stet.streams/@acme/chat/2`;
    const reader = new EventReader((await send("GET", `${url}?${SSE}`, undefined, limited)).body);
    await send("DELETE", `${nodes[0]?.admin}/stet/access/tokens/limited`, undefined, admin);
    await send("POST", url, "after", admin);
    await reader.ended;
    expect(reader.messages).toEqual([]);
  });
});

test.each([
  ["own", 0],
  ["node", 1],
])("over HTTP/2 (%s), a stalled reader delays no other, and misses nothing", async (name, node) => {
  const url = urlOf(`stalled/${name}`);
  await send("PUT", url);
  const session = connect(`${nodes[node]?.ingress}`);
  const path = `/stet.streams/stalled/${name}?${SSE}`;
  const requests = [
    session.request({ ":path": path }),
    session.request({ ":path": path }),
  ] as const;
  await Promise.all(requests.map((request) => once(request, "response")));
  const quick = new EventReader(requests[0]);
  const sent = Array.from({ length: 30 }, (_, i) => `${i}`.repeat(15_000));

  for (const message of sent) await send("POST", url, message);
  await send("POST", url, undefined, { "stream-closed": "true" });
  await quick.ended;
  const stalled = new EventReader(requests[1]);
  await stalled.ended;
  session.close();

  expect([quick.messages, stalled.messages]).toEqual([sent, sent]);
  expect(nodes[node]?.log).not.toContain("MaxListeners");
});

// These two end nodes, so they come last.
test("readers outlast a killed leader without a gap or a repeat", async () => {
  // Both partitions get some of them.
  const names = Array.from({ length: 6 }, (_, i) => `failover/${i}`);
  for (const name of names) await send("PUT", urlOf(name));
  const victim = await eventually(async () => {
    const leader = (await Promise.all(nodes.map(leads))).indexOf(true);
    expect(leader).not.toBe(-1);
    return leader;
  });
  const [reading, writing] = [0, 1, 2].filter((node) => node !== victim);
  const readers = await Promise.all(
    names.map(
      async (name) => new EventReader((await fetch(`${urlOf(name, reading)}?${SSE}`)).body),
    ),
  );
  const sent = Array.from({ length: 10 }, (_, i) => i);

  for (const i of sent) {
    const headers = { "stream-closed": `${i === 9}` };
    const appending = names.map((name) => statusOf("POST", urlOf(name, writing), i, headers));
    if (i === 5) await nodes[victim]?.end("SIGKILL");
    expect(await Promise.all(appending)).toEqual(names.map(() => 204));
  }
  await Promise.all(readers.map(({ ended }) => ended));

  expect(readers.map(({ messages }) => messages)).toEqual(names.map(() => sent));
});

test("a node that stops ends its responses properly", async () => {
  const node = nodes.findIndex(({ isRunning }) => isRunning);
  await send("PUT", urlOf("stopped", node), [1]);
  const reader = new EventReader((await fetch(`${urlOf("stopped", node)}?${SSE}`)).body);

  nodes[node]?.signal("SIGTERM");
  await reader.ended;

  expect(reader.messages).toEqual([1]);
});

async function leads({ node }: NodeProcess): Promise<boolean> {
  const text = await (await fetch(`${node}/metrics`)).text();
  return /^restate_num_active_partition_leaders\{.*\} [12]$/m.test(text);
}
