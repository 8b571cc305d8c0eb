// One token cannot take the readers, connections or buffers of the published port from others.
import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { afterEach, expect, test } from "vitest";
import type { IngressLimits, IngressOptions, IngressStreamOptions } from "#api/ingress/index";
import { backgroundScheduler } from "#async/timers";
import { readPage } from "#core/state-machine/streams/read-page";
import type { StreamHead } from "#core/state-machine/streams/stream-rows";
import { eventually } from "#fixtures/eventually";
import { SecretEncryptor } from "#platform/documents/secret-encryptor";
import { Authorizer } from "#security/auth/authorizer";
import { SigningKeys } from "#security/signing/signing-keys";
import { FAKE_CLOCK, FakeLogger, FakeRandom } from "../../unit/api/ingress/support.ts";
import { MemoryDocuments } from "../admin/admin-harness.ts";
import { RawClient, TestIngress } from "./support.ts";

const TEXT = "x".repeat(100_000);

/** Every stream has one append of `TEXT`, and never gets another. */
const read: IngressStreamOptions["service"]["read"] = async (request) => {
  if (request.waitMs > 0) await new Promise(() => undefined);
  const [start, end] = [0, 1].map((at) => ({ position: at, hash: at }));
  const head = { start, end, discarded: [], isClosed: false } as never as StreamHead;
  const chunks = [{ data: Buffer.from(TEXT), count: 1, before: 0, after: 1 }];
  const page = readPage(head, { ...request, appendsMax: 1 }, ({ from, to }) =>
    chunks.slice(from, to),
  );
  const expiry = { touchedAtMs: 0, ttlMs: undefined, expiresAtMs: undefined };
  return page.kind === "page" ? { ...page, ...expiry, contentType: "text/plain", born: 1 } : page;
};

let node: TestIngress;
const clients: (RawClient | ClientHttp2Session)[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.destroy();
  await node.ingress.close(0);
});

async function open(limits: Partial<IngressLimits>, more = {}, readersMax = 1_000) {
  const common = { clock: FAKE_CLOCK, logger: new FakeLogger() };
  const stores = { documents: new MemoryDocuments(), secrets: new SecretEncryptor() };
  const keys = await SigningKeys.open({ ...common, ...stores, random: new FakeRandom() });
  await keys.create();
  const streams: IngressStreamOptions = {
    service: {
      read,
      write: async () => ({ kind: "done", end: { position: 2, hash: 2 } }) as never,
      begin: () => Promise.reject(),
      partitionOf: () => 0,
    },
    signingKeys: keys,
    authorizer: new Authorizer({ ...common, isProtected: () => true, authenticators: [] }),
    scheduler: backgroundScheduler,
    ...{ attempts: { deliver: async () => ["running"] }, drafts: { noteAppend: () => false } },
    ...{ appendBytesMax: 1_024, readersMax, longPollMs: 600_000 },
    metrics: { onAppended() {}, onRefused() {}, onReaders() {}, onFeeds() {} },
  };
  const inspect = async () => ({ state: "open" });
  const links = { keys, inspect } as unknown as IngressOptions["links"];
  node = await new TestIngress({ links, openStreams: () => streams, ...more }, limits).start();
  const bound = await node.ingress.listen({ host: "127.0.0.1", port: 0 }, "streams");
  const port = "port" in bound ? bound.port : 0;
  let expiresAtMs = FAKE_CLOCK.nowMs() + 3_600_000;
  /** Each path has a token of its own. */
  const pathOf = (scope: string, name: string, query: string) => {
    const token = keys.sign({ kind: "read", scope, name, expiresAtMs: ++expiresAtMs });
    return `/stet.streams/@${scope}/${name}?${query}&token=${token}`;
  };
  const ask = async (path: string, rest = "\r\n") => {
    const client = new RawClient(port);
    clients.push(client);
    client.send(`GET ${path} HTTP/1.1\r\nhost: a\r\n${rest}`);
    const head = await client.until((text) => text.includes("\r\n\r\n"));
    return { client, status: head.split(" ")[1] ?? "closed" };
  };
  const target = { workflow: "Order", key: "7", promise: "paid" };
  const grant = { kind: "link", action: "resolve", target, fixed: "1", madeAtMs: 0 } as const;
  const link = `/stet.links/${keys.sign({ ...grant, expiresAtMs })}/resolve`;
  return {
    ...{ port, pathOf, ask },
    draft: keys.sign({ kind: "draft", scope: "beta", name: "chat", draft: "1" } as never),
    openLink: async () => (await ask(link)).status,
    /** Follows each stream, named as `scope/name`, over a connection of its own. */
    async follow(...names: string[]) {
      const readers = [];
      for (const [scope = "", name = ""] of names.map((each) => each.split("/"))) {
        readers.push(await ask(pathOf(scope, name, "offset=now&live=sse")));
      }
      return readers;
    },
  };
}

const times = (count: number, value: string): string[] => Array(count).fill(value);
const statuses = (readers: readonly { status: string }[]) => readers.map(({ status }) => status);
const hasEnded = ({ client }: { client: RawClient }) => client.text.endsWith("\r\n0\r\n\r\n");

test("one stream may have all readers, until another needs its share", async () => {
  const { follow } = await open({}, {}, 6);
  const crowd = await follow(...times(7, "acme/news"));
  expect(statuses(crowd)).toEqual([...times(6, "200"), "429"]);

  const others = await follow(...times(4, "acme/chat"), "acme/news");

  expect(statuses(others)).toEqual([...times(3, "200"), "429", "429"]);
  await eventually(() => expect(crowd.filter(hasEnded)).toHaveLength(3));
  expect(node.ingress.held()).toMatchObject({ streamReaders: 6 });
});

test("a tenant gets no more by holding tokens for many streams", async () => {
  const { follow } = await open({}, {}, 6);
  await follow(...[1, 2, 3, 4, 5, 6].map((number) => `acme/${number}`));

  const others = await follow(...times(4, "beta/chat"), "acme/7");

  expect(statuses(others)).toEqual([...times(3, "200"), "429", "429"]);
});

test("readers leave connections to links and to the readers of others", async () => {
  const { follow, openLink } = await open({ connectionsMax: 40 });
  for (const { client, status } of await follow(...times(40, "acme/news"))) {
    if (status !== "200") client.destroy();
  }
  await eventually(() => expect(node.ingress.held()).toMatchObject({ openConnections: 38 }));

  expect([await openLink(), ...statuses(await follow("beta/chat"))]).toEqual(["200", "200"]);
});

test.each([
  ["own", "offset=-1"],
  ["own", "offset=-1&live=sse"],
  ["node", "offset=-1"],
  ["node", "offset=-1&live=sse"],
])("answers that one token does not read keep nobody out (%s, %s)", async (http2, query) => {
  const { port, pathOf, openLink } = await open({ answersBytesMax: 2_000_000 }, { http2 });
  const settings = { initialWindowSize: 0 };
  const session = connect(`http://127.0.0.1:${port}`, { settings }).on("error", () => undefined);
  clients.push(session);
  await once(session, "localSettings");
  const path = pathOf("acme", "news", query);

  for (let count = 0; count < 40; count++) {
    const stream = session.request({ ":path": path }).on("error", () => undefined);
    await new Promise((resolve) => stream.once("response", resolve).once("close", resolve));
  }

  const other = await fetch(`http://127.0.0.1:${port}${pathOf("beta", "chat", "offset=-1")}`);
  expect([await openLink(), other.status, await other.text()]).toEqual(["200", 200, TEXT]);
});

test("results that a caller does not read stop neither heartbeats nor appends", async () => {
  const { pathOf, draft } = await open({ answersBytesMax: 200_000 });
  const url = `http://127.0.0.1:${node.port}`;
  const session = connect(url, { settings: { initialWindowSize: 0 } }).on("error", () => undefined);
  clients.push(session);
  await once(session, "localSettings");
  const json = { "content-type": "application/json" };
  const call = session.request({ ":method": "POST", ":path": "/Echo/echo", ...json });
  await once(call.on("error", () => undefined).end(JSON.stringify(TEXT.repeat(3))), "response");
  const post = (path: string, headers: Record<string, string>, body = "") =>
    fetch(url + path, { method: "POST", headers, body }).then(({ status }) => status);

  expect({
    heartbeat: await post("/stet.heartbeat", {
      "stet-heartbeat": "A".repeat(32),
      "x-restate-invocation-id": node.partitions.lastInvocation.id,
    }),
    append: await post(`/stet.streams/@beta/chat?token=${draft}`, json, '"word"'),
    read: (await fetch(url + pathOf("beta", "chat", "offset=-1"))).status,
    call: await post("/Echo/echo", json, "1"),
  }).toEqual({ heartbeat: 204, append: 204, read: 429, call: 429 });
});

test("a long poll keeps no body, which would take the room of others' bodies", async () => {
  const { port, pathOf } = await open({});
  const client = new RawClient(port);
  clients.push(client);
  const path = pathOf("acme", "news", "offset=now&live=long-poll");

  client.send(`GET ${path} HTTP/1.1\r\nhost: a\r\ncontent-length: 901\r\n\r\n${"x".repeat(900)}`);

  await eventually(() => {
    expect(node.ingress.held()).toMatchObject({ streamFeeds: 1, bodyBytes: 0 });
  });
});
