// What readers of a real node can cost it, and what a token with limits learns of other tenants.
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ALL_ROUTES } from "#api/admin/index";
import { TABLES } from "#api/introspection/catalogue";
import type { ObjectList } from "#core/api-types/views";
import { eventually } from "#fixtures/eventually";
import { queryPids, signalProcess } from "#fixtures/machine-nodes";
import { NodeProcess } from "#fixtures/node-process";
import { queryCpuMs } from "../../bench/process-usage.ts";

/** The engine cannot interrupt it, and its time grows with the square of the length. */
const ONE_LONG_FUNCTION = "SELECT regexp_replace(repeat('a', 900000), 'a*b|a', 'c', 'g')";
const NUMBERS = [1, 2, 3, 4, 5, 6];
const SECRET = "secret-of-the-node";

const orders = restate.object({
  name: "Orders",
  handlers: {
    put: async (context: restate.ObjectContext) => context.set("value", context.key),
    fail: async (context: restate.ObjectContext) => {
      throw new restate.TerminalError(`${"e".repeat(250)} ${context.key}`);
    },
  },
});

const tokens = new Map<string, string>();
let deployment: Http2Server;
let node: NodeProcess;
let ownId: string;

beforeAll(async () => {
  const handler = restate.createEndpointHandler({ services: [orders], logger: () => {} });
  deployment = createServer(handler);
  await new Promise<void>((resolve) => deployment.listen(0, "127.0.0.1", resolve));
  node = await NodeProcess.start({
    settings: { DEFAULT_NUM_PARTITIONS: "2", ADMIN__QUERY_ENGINE__MEMORY_SIZE: "128MiB" },
    wrap: (command) => ["env", `DB_PASSWORD=${SECRET}`, "LD_LIBRARY_PATH=/opt/lib", ...command],
  });
  const uri = `http://127.0.0.1:${(deployment.address() as AddressInfo).port}`;
  expect((await ask("admin", "/deployments", { uri })).status).toBe(201);
  const limits = { keys: ["ours-*"] };
  for (const token of [
    { name: "admin", roles: ["admin"] },
    { name: "reader", roles: ["reader"], limits },
    { name: "operator", roles: ["operator"], limits },
  ]) {
    tokens.set(
      token.name,
      JSON.parse((await ask("admin", "/stet/access/tokens", token)).text).token,
    );
  }
  ownId = await fill("ours");
});

afterAll(async () => {
  await node?.dispose();
  deployment?.close();
});

async function ask(as: string, path: string, body?: object, signal?: AbortSignal) {
  const token = tokens.get(as);
  const answer = await fetch(`${node.admin}${path}`, {
    headers: {
      accept: "application/json",
      "content-type": "application/json",
      ...(token && { authorization: `Bearer ${token}` }),
    },
    ...(body && { method: "POST", body: JSON.stringify(body) }),
    ...(signal && { signal }),
  });
  return { status: answer.status, text: await answer.text() };
}

const sql = (as: string, query: string, signal?: AbortSignal) =>
  ask(as, "/query", { query }, signal);

/** Gives a tenant state, results, errors and a schedule. Returns the id of one of its calls. */
async function fill(tenant: string): Promise<string> {
  const call = (path: string) => fetch(`${node.ingress}/Orders/${path}`, { method: "POST" });
  for (const number of NUMBERS) await call(`${tenant}-${number}/put`);
  await call(`${tenant}-1/fail`);
  await call(`${tenant}-1/put/send?delay=1h`);
  const schedule = { name: tenant, call: `Orders/${tenant}-1/put`, cron: "0 0 1 1 *" };
  expect((await ask("admin", "/stet/schedules", schedule)).status).toBe(201);
  const id = (await call(`${tenant}-2/put`)).headers.get("x-restate-id") ?? "";
  // It waits for the index.
  await sql("admin", "SELECT count(*) FROM sys_invocation");
  return id;
}

describe("a token with limits", () => {
  /** Members that change with the time alone. */
  const TIMES = /^(?:as_of|from|now|(?:short_)?sentence|waited_ms|renew_in_ms)$/;

  function withoutTimes(key: string, value: unknown): unknown {
    if (TIMES.test(key)) return 0;
    if (!Array.isArray(value) || !value.every(Number.isFinite)) return value;
    // Counts by minute move on when a minute ends between two reads.
    const counts = value.slice(value.findIndex(Boolean), value.findLastIndex(Boolean) + 1);
    return { length: value.length, counts };
  }

  /** The answers of all routes that keep to limits, and of all tables. */
  async function readAll(): Promise<Record<string, unknown>> {
    const named: Record<string, string> = {
      ...{ service: "Orders", handler: "put", key: "ours-1", name: "ours" },
      invocation_id: ownId,
    };
    const paths = ALL_ROUTES.filter(({ method, operation }) => {
      // A stream has no end.
      return method === "GET" && operation.keepsLimits && operation.name !== "watch_changes";
    }).map(({ path }) => path.replaceAll(/\{(\w+)\}/g, (_, name: string) => named[name] ?? "x"));
    const lists = ["failed", "theirs", "key:theirs-1", "-key:ours-1", "contains:theirs"].map(
      (words) => `/stet/invocations?limit=2&show=${words}`,
    );
    const answers: Record<string, unknown> = {};
    const note = (name: string, { status, text }: { status: number; text: string }) => {
      answers[name] = { status, json: text[0] === "{" ? JSON.parse(text, withoutTimes) : text };
    };
    for (const path of [...paths, ...lists, "/stet/schedules?limit=1"]) {
      note(path, await ask("operator", path));
    }
    for (const table of TABLES.keys()) note(table, await sql("operator", `SELECT * FROM ${table}`));
    return answers;
  }

  test("gets the same lists, counts, cursors and errors whatever other tenants have", async () => {
    const alone = await readAll();
    expect(alone["/stet/invocations"]).toMatchObject({ json: { count: NUMBERS.length + 3 } });

    await fill("theirs");

    expect(await readAll()).toEqual(alone);
  });

  test.each([1, 2])("gets full pages of %d objects, whose cursors name its own", async (limit) => {
    await fill(`others${limit}`);
    const keys: string[] = [];
    for (let after: string | null = ""; after !== null;) {
      const path = `/stet/objects/Orders?limit=${limit}${after && `&after=${after}`}`;
      const { objects, next_page }: ObjectList = JSON.parse((await ask("reader", path)).text);
      keys.push(...objects.map(({ key }) => key));
      const named = Buffer.from(next_page?.split(".")[1] ?? "", "base64url").toString();
      // Other pages end between two partitions.
      if (named !== "") {
        expect(named).toContain("ours-");
        expect(objects).toHaveLength(limit);
      }
      after = next_page;
    }
    expect(keys.sort()).toEqual(NUMBERS.map((number) => `ours-${number}`));
  });

  test("gets an answer to a search with many stars", async () => {
    const count = async (end: string) => {
      const { text } = await ask("reader", `/stet/invocations?show=error:${"e*".repeat(10)}${end}`);
      return JSON.parse(text).count;
    };
    expect([await count("order_id"), await count("-1")]).toEqual([0, 1]);
  });
});

describe("the query process", () => {
  async function queryPid(): Promise<number> {
    expect((await sql("admin", "SELECT 1")).status).toBe(200);
    const pids = queryPids(node.pid);
    expect(pids).toHaveLength(1);
    return pids[0] as number;
  }

  /** Resolves when the engine is well into a function that it cannot interrupt. */
  async function keepBusy(as: string, signal?: AbortSignal): Promise<void> {
    const beforeMs = queryCpuMs(node.pid);
    sql(as, ONE_LONG_FUNCTION, signal).catch(() => undefined);
    await eventually(() => expect(queryCpuMs(node.pid)).toBeGreaterThan(beforeMs + 300));
  }

  /** A process that has ended has no command, even if nobody has collected it yet. */
  function isRunning(pid: number): boolean {
    try {
      return readFileSync(`/proc/${pid}/cmdline`).length > 0;
    } catch {
      return false;
    }
  }

  test("has neither the secrets nor the files and ports of its node", async () => {
    const pid = await queryPid();
    const openedBy = (owner: number) =>
      readdirSync(`/proc/${owner}/fd`).flatMap((descriptor) => {
        try {
          return [readlinkSync(`/proc/${owner}/fd/${descriptor}`)];
        } catch {
          return [];
        }
      });
    const ofNode = openedBy(node.pid).filter((name) => /^(?:socket:|\/(?!dev\/))/.test(name));

    const variables = readFileSync(`/proc/${pid}/environ`, "utf8");
    expect(variables).toContain("LD_LIBRARY_PATH=/opt/lib");
    expect(variables).not.toMatch(new RegExp(`${SECRET}|STET_`));
    expect(openedBy(pid).filter((name) => ofNode.includes(name))).toEqual([]);
  });

  test("shows its memory in the metrics of its node", async () => {
    await queryPid();
    const metrics = await (await fetch(`${node.node}/metrics`)).text();
    expect(metrics).toMatch(/^stet_query_memory_bytes\S* \d{8,}$/m);
  });

  test("leaves signals that a whole group gets to its node", async () => {
    const pid = await queryPid();
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) signalProcess(pid, signal);
    expect(await queryPid()).toBe(pid);
  });

  test("refuses a value that is larger than its memory, and lists go on", async () => {
    const { status, text } = await sql("reader", "SELECT repeat('x', 3000000000)");

    expect({ status, text }).toEqual({ status: 500, text: expect.stringContaining("128 MiB") });
    expect((await ask("reader", "/stet/invocations")).text).toContain(ownId);
  });

  test("stops working on a query whose client has left", async () => {
    const pid = await queryPid();
    const client = new AbortController();
    await keepBusy("operator", client.signal);

    client.abort();

    await eventually(() => expect(isRunning(pid)).toBe(false));
    expect(await queryPid()).not.toBe(pid);
  });

  test("ends when its node is killed, whatever it works on", async () => {
    const pid = await queryPid();
    await keepBusy("admin");

    await node.end("SIGKILL");

    await eventually(() => expect(isRunning(pid)).toBe(false));
  });
});
