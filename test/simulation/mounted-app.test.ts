// Method: whole nodes under virtual time call an app that declares a bound of two, as a mount does.
// Its handlers count how many of them work at a time.
import { expect, test } from "vitest";
import { decodeJson, encodeJson } from "#base/json-bytes";
import { formatMetadataReports, type ServiceMetadataReport } from "#core/api-types/registry";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import { type Handler, SimAttempt, TerminalError } from "./nodes/sim-attempt.ts";

const [SECOND, MINUTE] = [1_000, 60_000];
const metadata = { "stet.app-concurrency": "2" };
const RATED = { "stet.rate": "100000/1m" };
const MAIL_HANDLERS = [
  { name: "send" },
  { name: "rated", metadata: RATED },
  { name: "parent" },
  { name: "bounce" },
  { name: "once", retryPolicyMaxAttempts: 1, retryPolicyOnMaxAttempts: "KILL" },
  { name: "long" },
  { name: "waiter" },
  { name: "many" },
  { name: "single", metadata: { "stet.concurrency": "1" } },
];
const TEAM_HANDLERS = [
  { name: "sync", ty: "EXCLUSIVE" },
  { name: "read", ty: "SHARED" },
];
const SERVICES = [
  { name: "Team", ty: "VIRTUAL_OBJECT", metadata, handlers: TEAM_HANDLERS },
  { name: "Mail", ty: "SERVICE", metadata, handlers: MAIL_HANDLERS },
];

class App {
  readonly bank: BackedUpBank;
  /** The inputs of the jobs that have done their work, in order. */
  readonly done: unknown[] = [];
  workMs = 10 * SECOND;
  busyMax = 0;
  waitersEnded = 0;
  /** The host cuts each response after this time. */
  timeoutMs: number | undefined;
  #busy = 0;

  constructor(bank: BackedUpBank) {
    this.bank = bank;
  }

  static async start(machines: number, protocolMode?: string): Promise<App> {
    const settings = { partitionCount: 3, nodeCopies: machines, concurrentAttemptsMax: 1_000 };
    const app = new App(await BackedUpBank.start({ seed: 1, machines, settings }));
    await app.deploy(SERVICES, protocolMode);
    return app;
  }

  async deploy(services: readonly object[], protocolMode = "REQUEST_RESPONSE") {
    const { deployment, ledger, world } = this.bank;
    deployment.endpoint = {
      path: "/app",
      manifest: encodeJson({
        protocolMode,
        minProtocolVersion: 5,
        maxProtocolVersion: 7,
        services,
      }),
      start: () => (connection) => {
        const attempt = new SimAttempt(deployment, connection, {
          ledger,
          handlers: this.#handlers(),
        });
        const cut = () => {
          attempt.onLost();
          connection.cut();
        };
        if (this.timeoutMs !== undefined) world.after(this.timeoutMs, cut);
        return Object.assign(attempt, { isPatient: true, followsSdk: true });
      },
    };
    const json = { uri: "http://handlers:9080/app", force: true };
    const reply = await this.manage<{ services: ServiceMetadataReport[] }>(
      "POST /deployments",
      json,
    );
    return formatMetadataReports(reply.services);
  }

  manage<Reply>(line: string, json?: object): Promise<Reply> {
    return this.bank.world.settle(this.bank.caller().administer<Reply>(line, json), MINUTE);
  }

  ask(method: "GET" | "POST", path: string, json?: unknown) {
    const asking = this.bank.caller().request({ port: "ingress", method, path, json });
    return this.bank.world.settle(asking, MINUTE);
  }

  /** Returns the id of the last call. Each input is the target and a number. */
  async send(target: string, count = 1): Promise<string | undefined> {
    let id: string | undefined;
    for (let at = 0; at < count; at++)
      id = (await this.ask("POST", `/${target}/send`, `${target} ${at}`)).headers.get(
        "x-restate-id",
      );
    return id;
  }

  #handlers(): ReadonlyMap<string, Handler> {
    const { deployment } = this.bank;
    const work: Handler = async (_, input) => {
      this.busyMax = Math.max(this.busyMax, ++this.#busy);
      await deployment.pause(this.workMs);
      this.#busy--;
      this.done.push(input);
    };
    const parent: Handler = async (attempt, input) => {
      for (const handler of ["send", "rated"])
        await attempt.value(await attempt.call({ service: "Mail", handler }, input));
    };
    /** It waits at the ingress for the first of these targets, which gets the others. */
    const waiter: Handler = async (_, input) => {
      const [target, ...rest] = input as string[];
      const request = (method: "GET" | "POST", path: string, json?: unknown) =>
        this.bank.caller().request({ port: "ingress", method, path, json });
      this.busyMax = Math.max(this.busyMax, ++this.#busy);
      await deployment.pause(500);
      const { headers } = await request("POST", `/${target}`, rest);
      if (target?.endsWith("/send"))
        await request("GET", `/restate/attach/${headers.get("x-restate-id")}`);
      this.#busy--;
      this.waitersEnded++;
    };
    const many: Handler = async (attempt, input) => {
      const calls = [];
      for (let at = 0; at < 12; at++)
        calls.push(await attempt.call({ service: "Mail", handler: "send" }, input));
      for (const call of calls) await attempt.value(call);
    };
    return new Map<string, Handler>([
      ["Mail/waiter", waiter],
      ["Mail/many", many],
      ["Mail/single", work],
      ["Mail/send", work],
      ["Mail/rated", work],
      ["Mail/parent", parent],
      ["Mail/bounce", () => Promise.reject(new TerminalError(500, "no such address"))],
      ["Mail/once", async (attempt) => attempt.fail()],
      ["Mail/long", (attempt) => attempt.run("export", () => deployment.pause(70 * SECOND))],
      ["Team/sync", work],
      ["Team/read", async () => this.done.length],
    ]);
  }
}

test("three nodes keep one bound through a deploy, and a backlog holds up no other handler", async () => {
  const app = await App.start(3);
  await app.send("Mail/send", 10);
  await app.send("Team/a/sync");

  const read = await app.ask("POST", "/Team/a/read");
  const added = { name: "Audit", ty: "SERVICE", metadata, handlers: [{ name: "run" }] };
  const { inForce, warnings } = await app.deploy([added, ...SERVICES]);
  await app.bank.world.runFor(65 * SECOND);

  expect([decodeJson(read.body), app.busyMax, app.done.length, warnings]).toEqual([0, 2, 11, []]);
  expect(app.done.slice(0, 4)).toContain("Team/a/sync 0");
  expect(inForce.filter((line) => line.startsWith("App"))).toEqual([
    "App: at most 2 calls at a time (the mount's option concurrency, " +
      "or the rule app.Mail, changes that)",
  ]);
});

test("a backlog ends after the loss of a node", async () => {
  const app = await App.start(3);
  const { world, cluster } = app.bank;
  app.workMs = 2 * SECOND;
  await app.send("Mail/send", 12);

  leaderOf(cluster.servers, 0)?.crash();
  await world.runFor(40 * SECOND);

  expect(new Set(app.done).size).toBe(12);
});

test("a handler with its own limit shares the bound, which an operator's rule raises", async () => {
  const app = await App.start(1);
  await app.send("Mail/rated", 12);
  await app.send("Mail/send");
  await app.bank.world.runFor(25 * SECOND);
  expect([app.busyMax, app.done]).toEqual([2, expect.arrayContaining(["Mail/send 0"])]);

  await app.manage("PUT /limits/rules", [{ pattern: "app.Mail", limits: { concurrency: 5 } }]);
  await app.bank.world.runFor(SECOND);

  expect(app.busyMax).toBe(5);
  expect(await app.deploy(SERVICES)).toEqual({
    inForce: expect.arrayContaining(["App: the rule app.Mail replaces the mount's concurrency"]),
    warnings: [],
  });
});

test("a raised bound starts the calls that wait for it, although no other arrives", async () => {
  const app = await App.start(1);
  await app.send("Mail/rated", 12);
  await app.bank.world.runFor(SECOND);

  await app.manage("PUT /limits/rules", [{ pattern: "app.Mail", limits: { concurrency: 5 } }]);
  await app.bank.world.runFor(SECOND);

  expect([app.busyMax, app.done]).toEqual([5, []]);
});

test("rules for all scopes do not apply to an app", async () => {
  const app = await App.start(1);
  const rules = ["*", "*/*"].map((pattern) => ({ pattern, limits: { concurrency: 1 } }));
  await app.manage("PUT /limits/rules", rules);

  await app.send("Mail/send", 3);
  await app.bank.world.runFor(SECOND);

  expect(app.busyMax).toBe(2);
});

test.each(["REQUEST_RESPONSE", "BIDI_STREAM"])(
  "in the mode %s, parents leave their slots to their children",
  async (mode) => {
    const app = await App.start(1, mode);
    app.workMs = SECOND;

    await app.send("Mail/parent", 6);
    await app.bank.world.runFor(20 * SECOND);

    expect(app.done).toHaveLength(12);
  },
);

test.each([
  [1, "a job with its own limit", ["Mail/rated"]],
  [1, "a job that calls others through its context", ["Mail/parent/send"]],
  [1, "an object whose key a queued call holds", ["Team/a/sync/send"]],
  [1, "a job whose only slot a queued call holds", ["Mail/single/send"]],
  [3, "a chain of their own kind", ["Mail/waiter/send", "Mail/waiter/send", "Mail/send/send"]],
])("on %i nodes, jobs end that wait at the ingress for %s", async (machines, _, chain) => {
  const app = await App.start(machines);
  const first = chain[0] as string;
  // Two jobs hold the slots while the backlog arrives.
  await app.send("Mail/send", 2);
  await app.bank.world.runFor(SECOND);
  app.workMs = 100;
  for (let at = 0; at < 6; at++) await app.ask("POST", "/Mail/waiter/send", chain);
  await app.bank.world.runFor(9 * SECOND);
  if (/sync|single/.test(first)) await app.send(first.replace(/\/send$/, ""), 3);

  await app.bank.world.runFor(20 * SECOND);

  expect(app.waitersEnded).toBe(6 * chain.length);
  expect(app.busyMax).toBeLessThanOrEqual(2 * (chain.length + 1));
});

test("a client that waits for a fan-out adds one call to the app's load", async () => {
  const app = await App.start(1);
  const { world } = app.bank;
  app.workMs = 10 * MINUTE;
  await app.send("Mail/send", 2);
  await world.runFor(SECOND);
  app.workMs = SECOND;
  const [awaited] = [await app.send("Mail/many"), await app.send("Mail/many")];

  await app.ask("GET", `/restate/attach/${awaited}`);
  await world.runFor(5 * SECOND);

  expect([app.busyMax, app.done]).toEqual([3, Array(12).fill("Mail/many 0")]);
});

test("registration names a handler that only each node bounds, and a rule that a removal has orphaned", async () => {
  const app = await App.start(1);
  await app.manage("PUT /limits/rules", [{ pattern: "app.Old", limits: { concurrency: 5 } }]);

  const { inForce, warnings } = await app.deploy(SERVICES);

  const own = inForce.filter((line) => line.includes("give that limit a concurrency"));
  expect(own.map((line) => line.split(":")[0])).toEqual(["Mail/rated", "Mail/single"]);
  expect(warnings).toEqual([
    expect.stringMatching(/rule app.Old bounds no app.*rules set app.Mail/),
  ]);
});

test("health names a host's timeout until it is raised, and never an unreachable app", async () => {
  const app = await App.start(1);
  const { bank } = app;
  app.timeoutMs = 30 * SECOND;
  const id = await app.send("Mail/long");
  const seen = new Set<string>();
  for (let second = 0; second < 80; second++) {
    await bank.world.runFor(SECOND);
    for (const code of bank.conditions) seen.add(code);
  }

  expect([...seen].sort()).toEqual(["RESPONSES_CUT_OFF", "WORKERS_KEEP_CRASHING"]);
  expect(await app.manage(`GET /stet/invocations/${id}`)).toMatchObject({
    failure: {
      message: expect.stringMatching(/timeout of a proxy or host.* after 3[012] s/),
      advice: expect.stringContaining("--timeout (Gunicorn)"),
    },
  });
  app.timeoutMs = undefined;
  await bank.world.runFor(3 * MINUTE);
  expect(bank.conditions).toEqual([]);
});

test("the ingress shows a paused call, and three nodes count each end once", async () => {
  const app = await App.start(3);
  const { world, cluster } = app.bank;
  const statusOf = async (id?: string) =>
    decodeJson((await app.ask("GET", `/restate/status/${id}`)).body);
  await app.send("Mail/bounce", 2);
  await app.send("Mail/once");
  const parent = await app.send("Mail/parent");
  await world.runFor(SECOND);
  expect(await statusOf(parent)).toEqual({ stage: "started" });
  await app.manage(`PATCH /invocations/${parent}/pause`);
  expect(await statusOf(parent)).toEqual({ stage: "started", paused: true });

  await app.manage(`PATCH /invocations/${await app.send("Mail/send", 2)}/cancel`);
  await world.runFor(12 * SECOND);
  await app.manage(`PATCH /invocations/${parent}/kill`);

  const ends = cluster.servers
    .flatMap(({ run }) => run?.metrics.partition.endedInvocations.samples() ?? [])
    .flatMap(({ labels, value }) => Array(value).fill(Object.values(labels).join(" ")));
  expect(ends.sort()).toEqual([
    "Mail bounce failed",
    "Mail bounce failed",
    "Mail once failed",
    "Mail parent killed",
    "Mail send cancelled",
    "Mail send succeeded",
    "Mail send succeeded",
  ]);
});
