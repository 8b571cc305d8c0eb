// Lists of objects for handlers, clients and tests, in a test server.
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { ServerError } from "#core/errors/index";
import { listObjects } from "#libraries/client/index";
import { everyCrash, TestServer } from "#libraries/testing/index";
import { ObjectLister } from "#runtime/objects/object-lists";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

const serde = restate.serde.json as restate.Serde<object>;
const put = async (context: restate.ObjectContext, values: object) => {
  for (const [name, value] of Object.entries(values)) context.set(name, value);
};
const keysOf = ({ objects }: { objects: readonly { key: string }[] }) =>
  objects.map(({ key }) => key).join();

const metadata = { "stet.index": "status, size" };
const ticket = restate.object({
  name: "Ticket",
  metadata,
  handlers: {
    put,
    /** Sends a list between two writes, and another behind them, without waiting in between. */
    async toggle(context: restate.ObjectContext) {
      const find = () => listObjects(context, "Ticket", { where: { status: context.key } });
      context.set("status", context.key);
      const parameter = { service: "Ticket", where: { status: context.key } };
      const call = { service: "stet.objects", method: "list", parameter };
      const first = context.genericCall({ ...call, inputSerde: serde, outputSerde: serde });
      context.clearAll();
      const second = await find();
      return [keysOf((await first) as typeof second), keysOf(second)];
    },
  },
});
const secret = restate.object({
  name: "Secret",
  metadata,
  options: { ingressPrivate: true },
  handlers: { put },
});
const plain = restate.object({ name: "Plain", handlers: { put } });
const desk = restate.service({
  name: "Desk",
  handlers: {
    async list(context: restate.Context, parameter: object) {
      const call = { service: "stet.objects", method: "list", parameter };
      return context.genericCall({ ...call, inputSerde: serde, outputSerde: serde });
    },
  },
});
const options = { services: [ticket, secret, plain, desk], logger: () => undefined };

let server: TestServer;

async function ask(path: string, body?: unknown, base = server.baseUrl()) {
  const headers = { "content-type": "application/json" };
  const post = { method: "POST", headers, body: JSON.stringify(body) };
  const response = await fetch(base + path, body === undefined ? {} : post);
  return { status: response.status, json: JSON.parse((await response.text()) || "null") };
}

const call = (scope: string, target: string, input: unknown) =>
  ask(`/restate${scope && `/scope/${scope}`}/call/${target}`, input);

beforeAll(async () => {
  const settings = {
    STET_DEFAULT_NUM_PARTITIONS: "2",
    STET_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "1ms",
  };
  // A list must need no second slot of its scope.
  const rules = { acme: { concurrency: 1, hold: "until-end" } } as const;
  server = await TestServer.start({ ...options, settings, rules });
  await call("acme", "Ticket/a/put", { status: "open", size: 3 });
  await call("acme", "Ticket/b/put", { status: "closed", size: 2 });
  await call("acme", "Ticket/c/put", { status: "open", size: 10 });
  await call("acme", "Ticket/d/put", { status: "7" });
  await call("globex", "Ticket/g/put", { status: "open", size: 1 });
  await call("", "Ticket/n/put", { status: "open", size: 5 });
  await server.stateOf(secret, "s").set("status", "open");
});
afterAll(() => server.stop());

describe("a handler", () => {
  test.each([
    ["acme", {}, "a,c"],
    ["acme", { scope: null, all_scopes: false, cursor: null }, "a,c"],
    ["acme", { scope: "globex" }, "g"],
    ["acme", { scope: "" }, "n"],
    ["acme", { all_scopes: true }, "g,a,n,c"],
    ["", {}, "n"],
    ["", { service: "Secret" }, "s"],
  ])("in the scope %j that asks with %j lists %s", async (scope, given, keys) => {
    const query = { service: "Ticket", where: { status: "open" }, sort: "size", ...given };

    expect(keysOf((await call(scope, "Desk/list", query)).json)).toBe(keys);
  });

  test.each([
    [{ service: null }, 400, '"service" must name'],
    [{ scope: "acme", all_scopes: true }, 400, "Give either"],
    [{ scope: "a/b" }, 400, "The scope is wrong"],
    [{ where: { colour: "red" } }, 400, "it has status, size"],
    [{ order: "size" }, 400, "but no order"],
    [{ service: "Nobody" }, 404, "no service Nobody"],
    [{ service: "Plain" }, 409, "has no stet.index"],
  ])("that asks with %j gets the terminal error %i", async (given, code, text) => {
    const { json } = await call("acme", "Desk/list", { service: "Ticket", ...given });

    expect(json).toMatchObject({ code, message: expect.stringContaining(text) });
  });

  test("is retried while a partition has no leader", async () => {
    const list = vi.spyOn(ObjectLister.prototype, "list");
    onTestFinished(() => list.mockRestore());
    list.mockRejectedValueOnce(new ServerError("PARTITION_UNAVAILABLE", "no leader"));

    const { json } = await call("globex", "Desk/list", { service: "Ticket" });

    expect([keysOf(json), list.mock.calls.length]).toEqual(["g", 2]);
  });

  test("lists its earlier writes and not its later ones", async () => {
    expect((await call("own", "Ticket/t/toggle", null)).json).toEqual(["t", ""]);
  });

  test.each(["h2", "keep-alive", "close"])(
    "whose response ends while the list is made loses nothing: %s",
    async (how) => {
      const name = `Slip-${how}`;
      const { list } = ObjectLister.prototype;
      const slowed = vi.spyOn(ObjectLister.prototype, "list");
      onTestFinished(() => slowed.mockRestore());
      slowed.mockImplementation(async function (this: ObjectLister, ...asked) {
        await sleep(100);
        return list.apply(this, asked);
      });
      const toggle = async (context: restate.ObjectContext) => {
        context.set("status", "open");
        const parameter = { service: name };
        const asked = { service: "stet.objects", method: "list", parameter };
        const first = context.genericCall({ ...asked, inputSerde: serde, outputSerde: serde });
        context.set("large", "x".repeat(200_000));
        context.clearAll();
        const second = await listObjects(context, name, {});
        return [keysOf((await first) as typeof second), keysOf(second)];
      };
      const services = [restate.object({ name, metadata, handlers: { toggle } })];
      const handler = restate.createEndpointHandler({ ...options, services, bidirectional: false });
      const deployment =
        how === "h2"
          ? createHttp2Server(handler)
          : createServer((request, response) =>
              handler(request, response.setHeader("connection", how)),
            );
      await once(deployment.listen(0, "127.0.0.1"), "listening");
      onTestFinished(() => void deployment.close());
      const uri = `http://127.0.0.1:${(deployment.address() as AddressInfo).port}`;
      await ask("/deployments", { uri, use_http_11: how !== "h2" }, server.adminAPIBaseUrl());

      expect((await call(how, `${name}/s/toggle`, null)).json).toEqual(["s", ""]);
      const where = `scope = '${how}' AND event_type <> 'Suspended'`;
      const sql = `SELECT * FROM sys_journal_events WHERE ${where}`;
      const headers = { "content-type": "application/json", accept: "application/json" };
      const query = { method: "POST", headers, body: JSON.stringify({ query: sql }) };
      const failures = await fetch(`${server.adminAPIBaseUrl()}/query`, query);
      expect(await failures.json()).toEqual({ rows: [] });
    },
  );

  test("gets the recorded list again after every crash", async () => {
    const runs = everyCrash({ ...options, alwaysReplay: true }, async (crashing) => {
      expect(await crashing.client(ticket, "t").toggle()).toEqual(["t", ""]);
    });

    await expect(runs).resolves.not.toThrow();
  });
});

describe("the ingress", () => {
  test.each([
    ["@acme/Ticket", "a,b,c,d"],
    ["%40acme/Ticket?status=open&sort=-size", "c,a"],
    ["@acme/Ticket?size.gte=3&size.lt=10", "a"],
    ["@acme/Ticket?status.prefix=7", "d"],
    ["@acme/Ticket?status=7", ""],
    ['@acme/Ticket?status="7"', "d"],
    ["@acme/Ticket?size=null", "d"],
    ["Ticket", "n"],
  ])("answers %s with %j", async (path, keys) => {
    expect(keysOf((await ask(`/stet.objects/${path}`)).json)).toBe(keys);
  });

  test.each([
    ["Secret", undefined, 400, "not public"],
    ["Nobody", undefined, 404, "not found"],
    ["Plain", undefined, 409, "has no stet.index"],
    ["acme/Ticket", undefined, 400, "bad path"],
    ["@/Ticket", undefined, 400, "The scope is wrong"],
    ["@*/Ticket", undefined, 400, "The scope is wrong"],
    ["Ticket?size=1&size=2", undefined, 400, "two conditions"],
    ["Ticket?size.near=1", undefined, 400, "The filter for size is wrong"],
    ["Ticket?limit=many", undefined, 400, "whole number"],
    ["Ticket?size=1", {}, 400, "in the body"],
    ["Ticket", { all_scopes: true }, 400, "but no all_scopes"],
    ["Ticket", [], 400, "a JSON object"],
  ])("refuses %s with the body %j", async (path, body, code, text) => {
    const { json } = await ask(`/stet.objects/${path}`, body);

    expect(json).toMatchObject({ code, message: expect.stringContaining(text) });
  });

  test("gives a client one page after the other", async () => {
    const [from, query] = [{ url: server.baseUrl() }, { scope: "acme", sort: "-size", limit: 3 }];

    const first = await listObjects(from, "Ticket", query);
    const second = await listObjects(from, "Ticket", { ...query, cursor: first.cursor });

    expect(keysOf(first)).toBe("c,a,b");
    expect(second).toEqual({
      objects: [{ scope: "acme", key: "d", values: { status: "7", size: null } }],
      ...{ cursor: null, building: false, complete: true },
    });
    await expect(listObjects(from, "Plain")).rejects.toMatchObject({ status: 409 });
  });
});

test("a test lists one scope, or else the objects without one", async () => {
  const found = [
    await server.objectsOf(ticket, { scope: "acme", where: { size: { gt: 2 } } }),
    await server.objectsOf(ticket),
    await server.objectsOf(secret),
  ];

  expect(found.map((objects) => keysOf({ objects }))).toEqual(["a,c", "n", "s"]);
});

test("only a service with an index has lists in its OpenAPI, and stet.objects is no service", async () => {
  const admin = async (path: string) => (await ask(path, undefined, server.adminAPIBaseUrl())).json;
  const listsOf = async (name: string) =>
    Object.keys((await admin(`/services/${name}/openapi`)).paths).filter((path) =>
      path.includes("stet.objects"),
    );

  expect(await listsOf("Ticket")).toEqual([
    "/stet.objects/Ticket",
    "/stet.objects/@{scope}/Ticket",
  ]);
  expect(await listsOf("Plain")).toEqual([]);
  expect(JSON.stringify(await admin("/services"))).not.toContain("stet.objects");
});

test("the command lists all scopes or one, and continues at a cursor", async () => {
  const variables = { RESTATE_ADMIN_URL: server.adminAPIBaseUrl() };
  const list = async (words: string) =>
    JSON.parse((await runCommand(`state list Ticket ${words} --json`, { variables })).printed);

  const all = await list("--where status=open --where size>=3 --sort -size");
  const first = await list("--scope acme --limit 3");
  const rest = await list(`--scope acme --cursor ${first.cursor}`);
  const outside = await list("--no-scope");

  expect([all, first, rest, outside].map(keysOf)).toEqual(["c,n,a", "a,b,c", "d", "n"]);
});

test("a caller's token for one scope lists that scope and nothing else", async () => {
  const settings = { STET_INGRESS__REQUIRE_TOKEN: "true" };
  await using closed = await TestServer.start({ ...options, settings });
  const create = async (body: object, headers = {}) => {
    const response = await fetch(`${closed.adminAPIBaseUrl()}/stet/access/tokens`, {
      method: "POST",
      headers: { ...headers, "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    return { authorization: `Bearer ${((await response.json()) as { token: string }).token}` };
  };
  const admin = await create({ name: "root", roles: ["admin"] });
  const limits = { scopes: ["acme"], services: ["Ticket"] };
  const headers = await create({ name: "acme", roles: ["caller"], limits }, admin);
  const statusOf = async (path: string) =>
    (await fetch(`${closed.baseUrl()}/stet.objects/${path}`, { headers })).status;

  const paths = ["@acme/Ticket", "@globex/Ticket", "Ticket", "@acme/Plain", "@acme/Nobody"];

  expect(await Promise.all(paths.map(statusOf))).toEqual([200, 403, 403, 403, 403]);
});

test("no service can take the name stet.objects", async () => {
  const services = [restate.object({ name: "stet.objects", handlers: { put } })];

  await expect(TestServer.start({ ...options, services })).rejects.toThrow("reserved name");
});
