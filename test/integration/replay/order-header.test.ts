// The node tells each attempt the order of its journal, also with encryption.
// `ways-in/` checks the other ways in.
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { createEndpointHandler } from "@restatedev/restate-sdk/fetch";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import * as stet from "#libraries/handlers/index";
import { TestServer } from "#libraries/testing/index";
import { DataDirectory } from "../../../cluster/membership/data-directory.ts";
import { askAdmin } from "../../compat/kafka/admin-calls.ts";
import { problemsOf, replayWith, rowsOf } from "./recording.ts";

const HEADER = "stet-library-order";
const DECLARED = { "library.order": "2" };
const json = restate.serde.json as restate.Serde<unknown>;
const orderOf = (context: restate.Context) => context.request().headers.get(HEADER) ?? "none";
const seen: Record<string, string> = {};

function noting(name: string, metadata = {}) {
  const note = async (context: restate.Context) => {
    seen[name] = orderOf(context);
  };
  return [{ metadata: { ...DECLARED, ...metadata } }, note] as const;
}

const plain = restate.service({
  name: "Plain",
  handlers: {
    undeclared: async (context: restate.Context) => orderOf(context),
    declared: restate.handlers.handler({ metadata: DECLARED }, async (context) => orderOf(context)),
    measure: restate.handlers.handler({ metadata: DECLARED }, async (context, text: string) => [
      orderOf(context),
      context.request().headers.get("x-note"),
      text.length,
    ]),
    forward: restate.handlers.handler({ metadata: DECLARED }, (context) => {
      const headers = Object.fromEntries(context.request().headers);
      const call = { service: "Plain", method: "undeclared", parameter: null, headers };
      return context.genericCall({ ...call, inputSerde: json, outputSerde: json });
    }),
    long: restate.handlers.handler({ metadata: DECLARED }, async (context) => {
      for (let step = 0; step < 6; step++) await context.run(() => "x".repeat(1024 * 1024));
      await context.sleep({ days: 1 });
      seen["long"] = orderOf(context);
    }),
    batch: restate.handlers.handler(...noting("batch", { "stet.batch": "max=9, max-wait=1s" })),
    delayed: restate.handlers.handler(...noting("delayed")),
  },
});

const expiring = restate.object({
  name: "Expiring",
  metadata: { "stet.expires-after": "1h", "stet.on-expiry": "archive" },
  handlers: { archive: restate.handlers.object.exclusive(...noting("expiry")) },
});

const letters = stet.limit("letters", { eachKey: { budget: { calls: 5, per: "day" } } });
const levelIn = (order: string) =>
  restate.handlers.handler(
    { metadata: { "library.order": order } },
    async (context: restate.Context, key: string) =>
      (await stet.extend(context).budget(letters.of(key), "calls"))?.level,
  );
const tenants = stet.limit("tenants", { each: { concurrency: 1 } });
const NOPE = { nope: 1 } as never;
const SEND = { service: "Plain", method: "undeclared", parameter: new Uint8Array() };
const one = () => 1;
const lacks = (owner: string) => `${owner} has no option "nope"`;
/** Each use has the outcome that 0.6.0's library gave it. */
const MISUSES: [(context: stet.Context<string | undefined>) => unknown, string][] = [
  [(it) => it.sleep({ weeks: 1 } as never), "done"],
  [(it) => it.awakeable().promise.orTimeout("1h" as never), "Timeout occurred"],
  [(it) => it.sleep(new Date(Number.NaN)), "done"],
  [(it) => it.genericSend({ ...SEND, delay: { weeks: 1 } as never }), "done"],
  [
    (it) => it.step("a", one, { limit: tenants }),
    "The limit tenants counts each tenant or key, and this call has no scope",
  ],
  [(it) => it.run(one as never, NOPE), "unexpected a function as a second parameter."],
  [(it) => it.step("a", one, NOPE), lacks("A step")],
  [(it) => it.approval(NOPE), lacks("An approval")],
  [(it) => it.callback(NOPE), lacks("A callback")],
  [(it) => it.fanOut(NOPE, [], NOPE), lacks("fanOut")],
  [(it) => it.stream("a").create(NOPE), lacks("stream.create")],
  [(it) => it.stream("a").share(NOPE), lacks("stream.share")],
  [(it) => it.stream("a").messages(undefined, NOPE), lacks("stream.messages")],
];
/** These have the same outcome in each order. */
const UNCHANGED: typeof MISUSES = [
  [(it) => it.run("a", NOPE, { maxRetryAttempts: 1 }), ""],
  [(it) => it.fanOut(NOPE, [], null as never), "fanOut needs the result of stet.task"],
];
const misuseIn = (order: string) =>
  restate.handlers.handler({ metadata: { "library.order": order } }, async (context) => {
    const outcomes = [];
    for (const [use] of [...MISUSES, ...UNCHANGED]) {
      const outcome = (async () => use(stet.extend(context)))().then(() => "done");
      outcomes.push(await outcome.catch((error: Error) => error.message));
    }
    return outcomes;
  });
const levels = restate.service({
  name: "Levels",
  metadata: stet.metadata(),
  handlers: {
    earlier: levelIn("2"),
    present: levelIn("3"),
    misuse2: misuseIn("2"),
    misuse3: misuseIn("3"),
  },
});

/** Its journal and result show the order, since only the new one lets a fast branch go on. */
function branchesOf(name: string) {
  const work = async (context: stet.Context<string | undefined>) => {
    const ends: string[] = [];
    const branch = async (speed: string, ms: number) => {
      await context.step(speed, () => new Promise((resolve) => setTimeout(resolve, ms)));
      ends.push(speed);
      await context.step(`after ${speed}`, () => speed);
    };
    await Promise.all([branch("slow", 300), branch("fast", 0)]);
    await context.sleep({ hours: 1 });
    return `${orderOf(context)}: ${ends}`;
  };
  return stet.service({
    name,
    scope: "none",
    options: { journalRetention: { days: 30 }, idempotencyRetention: { days: 30 } },
    handlers: { work },
  });
}
const [OLD, NEW] = ["none: slow,fast", "3: fast,slow"];

let server: TestServer;
const deployments = new DisposableStack();

beforeAll(async () => {
  const folder = mkdtempSync(join(tmpdir(), "stet-order-"));
  deployments.defer(() => rmSync(folder, { recursive: true }));
  const key = join(folder, "master.key");
  writeFileSync(key, randomBytes(32).toString("base64"), { mode: 0o600 });
  const settings = { STET_ENCRYPTION__MASTER_KEY_FILE: key };
  server = await TestServer.start({
    services: [plain, expiring, levels],
    settings,
    logger: () => undefined,
  });
});
afterAll(async () => {
  await server.stop();
  deployments.dispose();
});

const admin = <T>(request: string, body?: object) =>
  askAdmin<T>(server.adminAPIBaseUrl(), request, body);

async function post(path: string, headers = {}, input: unknown = [1]) {
  const all = { "content-type": "application/json", ...headers };
  const request = { method: "POST", headers: all, body: JSON.stringify(input) };
  return (await (await fetch(`${server.baseUrl()}/${path}`, request)).json()) as never;
}

async function send(path: string, headers = {}): Promise<string> {
  const { invocationId }: { invocationId: string } = await post(path, headers);
  await server.time.settle();
  return invocationId;
}

async function resultOf(id: string): Promise<unknown> {
  await server.time.advance("3h");
  return (await fetch(`${server.baseUrl()}/restate/output/${id}`)).json();
}

/** Serves a service. Until `declare`, its manifest lacks the order, as that of 0.5.0 does. */
async function deploy(name: string) {
  const options = { services: [branchesOf(name)], logger: () => undefined };
  const handler = restate.createEndpointHandler(options);
  const discover = createEndpointHandler({ ...options, bidirectional: true });
  let isDeclared = false;
  const endpoint = createServer(async (request, response) => {
    if (isDeclared || request.url !== "/discover") return handler(request, response);
    const headers = { accept: `${request.headers.accept}` };
    const manifest = await discover(new Request("http://localhost/discover", { headers }));
    response.setHeader("content-type", `${manifest.headers.get("content-type")}`);
    response.end((await manifest.text()).replace('"library.order":"3"', ""));
  });
  await once(endpoint.listen(0, "127.0.0.1"), "listening");
  deployments.defer(() => void endpoint.close());
  const uri = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`;
  const register = (declares: boolean, more = {}) => {
    isDeclared = declares;
    return admin<{ id: string }>("POST /deployments", { uri, force: true, ...more });
  };
  return register;
}

test("a caller cannot set the header, and a handler cannot forward it", async () => {
  expect(await post("Plain/declared", { [HEADER]: "1" })).toBe("2");
  expect(await post("Plain/undeclared", { [HEADER]: "2" })).toBe("none");
  expect(await post("Plain/forward")).toBe("none");
});

test.each([10, 500_000])("an input of %i bytes arrives whole, with its headers", async (bytes) => {
  const answer = await post("Plain/measure", { "x-note": "kept" }, "x".repeat(bytes));

  expect(answer).toEqual(["2", "kept", bytes]);
});

test("until the upgrade is finished, no call gets an order, which 0.5.0 would lose", async () => {
  const format = vi.spyOn(DataDirectory.prototype, "formatVersion", "get").mockReturnValue(6);
  onTestFinished(() => format.mockRestore());

  await using old = await TestServer.start({ services: [plain], logger: () => undefined });

  expect(await (await fetch(`${old.baseUrl()}/Plain/declared`, { method: "POST" })).json()).toBe(
    "none",
  );
});

test("a call of 0.6.0's library keeps the path of a key that looks like a hash", async () => {
  const key = "0123456789abcdef".repeat(2);
  const hash = createHash("sha256").update(key).digest("hex").slice(0, 32);

  expect(await post("Levels/earlier", {}, key)).toBe(`letters/${key}`);
  expect(await post("Levels/present", {}, key)).toBe(`letters/${hash}`);
});

test("a call of 0.6.0's library gets no new refusal, and keeps the texts of its errors", async () => {
  const released = [...MISUSES, ...UNCHANGED].map(([, outcome]) => outcome);

  expect(await post("Levels/misuse2")).toEqual(released);
  const present: string[] = await post("Levels/misuse3");
  expect(present.filter((it) => released.includes(it))).toEqual(released.slice(MISUSES.length));
});

test("batches, delayed calls, expiry handlers and long journals get the order", async () => {
  await server.stateOf(expiring, "ada").set("text", "hello");
  for (const path of ["batch/send", "delayed/send?delay=1h", "long/send"])
    await send(`Plain/${path}`);

  await server.time.advance("2d");

  expect(seen).toEqual({ batch: "2", delayed: "2", expiry: "2", long: "2" });
});

test("an update in place leaves begun calls their order, also in restarts and replays", async () => {
  const register = await deploy("Updated");
  await register(false);
  const begun = await send("Updated/work/send", { [HEADER]: "2" });
  const delayed = await send("Updated/work/send?delay=1h");
  const restart = async (id: string, query: string) => {
    const path = `PATCH /invocations/${id}/restart-as-new?${query}`;
    return resultOf((await admin<{ new_invocation_id: string }>(path)).new_invocation_id);
  };

  expect(await register(true)).not.toHaveProperty("warnings");
  await server.restart();

  expect([await resultOf(begun), await resultOf(delayed)]).toEqual([OLD, NEW]);
  const steps = `SELECT max(index) AS last FROM sys_journal WHERE name LIKE 'after%' AND id = `;
  const lastStepOf = async (id: string) =>
    (await rowsOf(server)<{ last: number }>(`${steps}'${id}'`))[0]?.last;
  expect(await restart(begun, `from=${await lastStepOf(begun)}`)).toBe(OLD);
  expect(await restart(delayed, `from=${await lastStepOf(delayed)}`)).toBe(NEW);
  expect(await restart(begun, "deployment=keep")).toBe(NEW);
  const report = await replayWith(server, [branchesOf("Updated")]);
  expect([report.calls, problemsOf(report)]).toEqual([5, []]);
  await register(false);
  expect(await restart(delayed, "deployment=keep")).toBe(OLD);
});

test("a call keeps its order when it moves to another deployment", async () => {
  const [first, second] = [await deploy("Moved"), await deploy("Moved")];
  await first(true);
  const id = await send("Moved/work/send");
  await admin(`PATCH /invocations/${id}/pause`);
  await second(false);

  await admin(`PATCH /invocations/${id}/resume?deployment=latest`);

  expect(await resultOf(id)).toBe(NEW);
});

test("each side of a gradual release has its own order", async () => {
  const [old, next] = [await deploy("Released"), await deploy("Released")];
  await old(false);
  const { id: nextId } = await next(true, { force: false, release: { steps: [50] } });
  const sent = await Promise.all(Array.from({ length: 24 }, () => post("Released/work/send")));

  const ends = new Set();
  for (const { invocationId: id } of sent) {
    // A call that has not started has no pin yet.
    const [order] = `${await resultOf(id)}`.split(":");
    const query = `SELECT pinned_deployment_id AS pin FROM sys_invocation WHERE id = '${id}'`;
    const [row] = await rowsOf(server)<{ pin: string }>(query);
    ends.add(`${row?.pin === nextId} ${order}`);
  }
  expect(ends).toEqual(new Set(["false none", "true 3"]));
});
