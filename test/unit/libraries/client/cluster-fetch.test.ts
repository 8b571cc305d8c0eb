// Method: a `fetch` underneath stands for three nodes, whose leaders and failures the test sets.
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { partitionKeyOf } from "#core/model/index";
import { clusterFetch } from "#libraries/client/index";
import { partitionKeyOfRequest } from "#libraries/client/request-partition-key";
import { Harness, handlerOf } from "../../api/ingress/support.ts";

const URLS = ["https://one", "https://two/stet", "https://three:8080"];
const [ONE, TWO, THREE] = URLS as [string, string, string];

beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

/** Returns a client that has heard from every node. Node 2 leads the only partition. */
async function connected() {
  const nodes = {
    leaders: "2",
    failures: new Map<string, () => Response>(),
    requests: [] as Request[],
  };
  const send = clusterFetch({
    urls: URLS,
    fetch: async (input, init) => {
      const request = new Request(input, init);
      nodes.requests.push(request);
      const index = URLS.findIndex((url) => request.url.startsWith(`${url}/`));
      const isTold = request.headers.has("stet-leaders");
      const header = { "stet-leaders": `node=${index + 1}; leaders=${nodes.leaders}` };
      const answer = new Response(URLS[index], { headers: isTold ? header : {} });
      return nodes.failures.get(URLS[index] as string)?.() ?? answer;
    },
  });
  const call = async (init?: RequestInit) => (await send(`${ONE}/Cell/a/add`, init)).text();
  const calls = async () => [await call(), await call(), await call()];
  await Promise.all(URLS.map(() => call()));
  nodes.requests.length = 0;
  return { nodes, send, call, calls };
}

function failing(cause: object): () => never {
  return () => {
    throw new TypeError("fetch failed", { cause });
  };
}

const systemError = (syscall: string) => Object.assign(new Error(syscall), { syscall });

test("computes the partition key that the ingress gives a call", async () => {
  const ingress = new Harness({
    handlers: [
      handlerOf("S", "h"),
      handlerOf("O", "h", { serviceType: "virtual-object", handlerType: "exclusive" }),
      handlerOf("W", "run", { serviceType: "workflow", handlerType: "workflow" }),
    ],
  });
  const check = async (path: string, headers: [string, string][] = []) => {
    const { status } = await ingress.send("POST", path, { headers: headers.flat() });
    expect(status, path).toBeLessThan(300);
    const expected = partitionKeyOf(ingress.partitions.lastInvocation.id);
    expect(partitionKeyOfRequest(path, new Headers(headers)), path).toBe(expected);
  };

  for (const path of ["/O/%C3%A9%2F+/h", "/O/send/h/send", "/restate/send/O/k/h", "/W/k/run"]) {
    await check(path);
  }
  const ofWorkflow = partitionKeyOf(ingress.partitions.lastInvocation.id);
  expect(partitionKeyOfRequest("/restate/workflow/W/k/attach", new Headers())).toBe(ofWorkflow);
  for (const target of ["S/h", "O/k/h", "W/k/run"]) await check(`/restate/scope/a/call/${target}`);
  for (const path of ["/S/h", "/S/h/send", "/restate/call/S/h", "/O/k/h"]) {
    await check(path, [["idempotency-key", "once"]]);
  }
  expect(partitionKeyOfRequest("/O/%ff/h", new Headers())).toBeUndefined();
});

test("follows a leader that moves, and asks each node only once a second", async () => {
  const { nodes, calls } = await connected();
  nodes.leaders = "3";

  expect(await calls()).toEqual([TWO, TWO, TWO]);
  vi.advanceTimersByTime(1_000);
  expect(await calls()).toEqual([TWO, THREE, THREE]);
  const asked = nodes.requests.map(({ headers }) => headers.has("stet-leaders"));
  expect(asked).toEqual([false, false, false, true, true, false]);
});

test.each([
  ["is not listed", "7"],
  ["is unknown to the former one", "0"],
])("uses the listed nodes in turn if the leader %s", async (_name, leaders) => {
  const { nodes, call, calls } = await connected();
  nodes.leaders = leaders;
  vi.advanceTimersByTime(1_000);
  await call();

  expect(new Set(await calls())).toEqual(new Set(URLS));
});

test("keeps the path, query, headers and body, and leaves other URLs alone", async () => {
  const { nodes, send } = await connected();
  const init = { method: "POST", headers: { authorization: "Bearer t" }, body: "1" };

  await send(new URL(`${THREE}/Cell/a/add/send?delay=1s`), init);
  await send(new Request(`${ONE}/Cell/a/add`, init));
  await send("https://one.example/Cell/a/add", init);

  expect(nodes.requests.map(({ url }) => url)).toEqual([
    `${TWO}/Cell/a/add/send?delay=1s`,
    `${TWO}/Cell/a/add`,
    "https://one.example/Cell/a/add",
  ]);
  for (const request of nodes.requests) {
    expect([request.headers.get("authorization"), await request.text()]).toEqual(["Bearer t", "1"]);
  }
});

test.each([
  systemError("connect"),
  systemError("getaddrinfo"),
  new AggregateError([systemError("connect"), systemError("connect")]),
])("tries another node after %s, and returns later", async (cause) => {
  const { nodes, call, calls } = await connected();
  nodes.failures.set(TWO, failing(cause));

  expect(await calls()).not.toContain(TWO);
  expect(nodes.requests).toHaveLength(4);
  nodes.failures.clear();
  vi.advanceTimersByTime(10_000);
  expect(await call()).toBe(TWO);
});

test("tries each node once if all are down", async () => {
  const { nodes, call } = await connected();
  for (const url of URLS) nodes.failures.set(url, failing(systemError("connect")));

  await expect(call()).rejects.toThrow("fetch failed");
  expect(nodes.requests).toHaveLength(3);
});

test.each([
  ["a broken connection", failing(systemError("read")), {}],
  ["a timeout", failing(new Error("timeout")), { signal: AbortSignal.abort() }],
  ["status 503", () => new Response("", { status: 503 }), {}],
])("does not resend after %s, but avoids the node", async (_name, failure, init) => {
  const { nodes, call, calls } = await connected();
  nodes.failures.set(TWO, failure);

  await call(init).catch(() => undefined);

  expect(nodes.requests).toHaveLength(1);
  nodes.failures.clear();
  expect(await calls()).not.toContain(TWO);
});

test.each([[[]], [["node-1:8080"]], [["https://one", "http://two"]], [["http://user:secret@one"]]])(
  "refuses the urls %j",
  (urls) => expect(() => clusterFetch({ urls })).toThrow("needs the urls of the nodes"),
);
