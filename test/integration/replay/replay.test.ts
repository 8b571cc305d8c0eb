// Recorded calls of one handler against changed code: correct changes pass, mistakes are named.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { STET } from "#fixtures/stet-process";
import { TestServer } from "#libraries/testing/index";
import {
  findCallsToReplay,
  type RecordedCall,
  ReplayTarget,
  readJournal,
} from "#runtime/replay-check/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";
import { rowsOf, serve as serveServices } from "./recording.ts";

type Context = restate.ObjectContext;
/** Functions of steps that ran; none may while a call is replayed. */
const ran: string[] = [];

/** The parts of the handler that variants change. */
interface Steps {
  readonly charge: (context: Context) => Promise<number>;
  readonly record: (context: Context, id: number) => Promise<void>;
  readonly notify: (context: Context) => Promise<void>;
  readonly wait: (context: Context, days: number) => Promise<void>;
  readonly finish: (context: Context, id: number) => Promise<unknown>;
}

function step<T>(name: string, result: T): [name: string, run: () => T] {
  return [
    name,
    () => {
      ran.push(name);
      return result;
    },
  ];
}

const RECORDED: Steps = {
  charge: async (context) => await context.run(...step("charge", 7)),
  record: async (context, id) => context.set("charge", id),
  notify: async (context) => {
    await context.run(...step("notify", "sent"));
  },
  wait: async (context, days) => await context.sleep({ days }),
  finish: async (context, id) => {
    await context.run(...step("ship", 1));
    return { id };
  },
};

function orders(changes: Partial<Steps> = {}) {
  const { charge, record, notify, wait, finish } = { ...RECORDED, ...changes };
  return restate.object({
    name: "Orders",
    handlers: {
      order: async (context: Context, days: number) => {
        const id = await charge(context);
        await record(context, id);
        await notify(context);
        await wait(context, days);
        return await finish(context, id);
      },
    },
  });
}

let server: TestServer;
let calls: readonly RecordedCall[];

beforeAll(async () => {
  const service = orders();
  server = await TestServer.start({ services: [service], logger: () => undefined });
  await server.client(service, "done").order(0);
  const waits = server.client(service, "waits").order(30);
  waits.then(undefined, () => undefined);
  await server.time.settle();
  const ask = rowsOf(server);
  const found = await findCallsToReplay(ask, {
    services: ["Orders"],
    count: 10,
    withCompleted: true,
  });
  calls = await Promise.all(
    found.map(async (call) => ({ ...call, entries: await readJournal(ask, call.id) })),
  );
});
afterAll(() => server.stop());

/** Serves a changed handler while something is done with it. */
function serve<T>(changes: Partial<Steps>, use: (uri: string) => Promise<T>): Promise<T> {
  return serveServices([orders(changes)], use);
}

/** What is wrong with each call; empty for one that takes the same steps. */
async function replay(changes: Partial<Steps>): Promise<readonly string[]> {
  ran.length = 0;
  const verdicts = await serve(changes, async (uri) => {
    const target = await ReplayTarget.open(uri, false);
    const found = await Promise.all(calls.map((call) => target.replay(call)));
    await target.close();
    return found;
  });
  expect(ran).toEqual([]);
  return verdicts.map((verdict) => (verdict.kind === "same" ? "" : verdict.message));
}

test("calls that wait come before those that have ended", () => {
  expect(calls.map(({ target }) => target.key)).toEqual(["waits", "done"]);
});

describe("a correct change", () => {
  test.each<[string, Partial<Steps>]>([
    ["none", {}],
    ["another function in a step", { charge: async (c) => await c.run(...step("charge", 8)) }],
    ["another duration of a sleep", { wait: async (context) => await context.sleep(5) }],
    ["another result", { finish: async (c) => void (await c.run(...step("ship", 1))) }],
    ["code between steps", { record: async (c, id) => c.set("charge", Math.abs(id)) }],
  ])("raises no complaint: %s", async (_, changes) => {
    expect(await replay(changes)).toEqual(["", ""]);
  });

  test("behind what has happened concerns only calls that are further", async () => {
    const finish = async (context: Context): Promise<void> => {
      await context.run(...step("pack", 1));
    };
    expect(await replay({ finish })).toEqual(["", expect.stringContaining("mismatch")]);
  });
});

describe("a mistake", () => {
  test.each<[string, Partial<Steps>, string]>([
    ["renamed", { charge: async (c) => await c.run(...step("pay", 7)) }, "charge"],
    ["removed", { record: async () => undefined }, "set state"],
    ["removed wait", { wait: async () => undefined }, "sleep"],
    ["added", { record: async (c, id) => void (await c.run(...step("log", id))) }, "run"],
    ["other value in the state", { record: async (c) => c.set("charge", 1) }, "set state"],
    [
      "other order",
      {
        charge: async (context) => {
          context.set("charge", 7);
          return await context.run(...step("charge", 7));
        },
        record: async () => undefined,
      },
      "set state",
    ],
    ["failure", { wait: async () => Promise.reject(new Error("no stock")) }, "no stock"],
  ])("is named: a step %s", async (_, changes, part) => {
    for (const problem of await replay(changes)) expect(problem).toContain(part);
  });
});

test("a registration can require that running calls go on", async () => {
  const register = (uri: string) =>
    promisify(execFile)(STET, [
      ...["deployments", "register", uri, "--require-replay", "--yes"],
      ...["--admin", server.adminAPIBaseUrl()],
    ]).then(
      () => 0,
      (error: { readonly code: number }) => error.code,
    );
  const charge = async (context: Context) => await context.run(...step("pay", 7));

  expect(await serve({ charge }, register)).toBe(1);
  expect(await serve({}, register)).toBe(0);
});

test("a token that sees no payloads is refused, and no handler is called different", async () => {
  const url = server.adminAPIBaseUrl();
  const create = async (name: string, by = ""): Promise<string> => {
    const response = await fetch(`${url}/stet/access/tokens`, {
      method: "POST",
      headers: { "content-type": "application/json", authorization: `Bearer ${by}` },
      body: JSON.stringify({ name, roles: [name] }),
    });
    return ((await response.json()) as { readonly token: string }).token;
  };
  const admin = await create("admin");
  const deployer = await create("deployer", admin);
  const handler = restate.createEndpointHandler({ services: [orders()], logger: () => undefined });
  const endpoint = createServer(handler);
  await once(endpoint.listen(0, "127.0.0.1"), "listening");
  const { port } = endpoint.address() as AddressInfo;
  const replayAs = (token: string) => {
    const place = `--deployment http://127.0.0.1:${port} --admin ${url}`;
    return runCommand(`replay ${place} --auth-token ${token}`);
  };

  expect(await replayAs(admin)).toMatchObject({ exitCode: 0 });
  const refused = await replayAs(deployer);
  expect(refused).toMatchObject({ exitCode: 6, printed: "" });
  expect(refused.noted).toContain("operator or admin");
  endpoint.close();
});
