// Method: records are applied directly to the partition of the calls and to that of the homes.
import { describe, expect, test } from "vitest";
import {
  CANCEL_SIGNAL,
  type CallFlow,
  decodeNotification,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { ASK, acquire, DAY_MS, daily, failed, STARTED, tokens } from "#fixtures/limit-events";
import { LimitPartitions, limitRule, permitCall } from "#fixtures/limit-partitions";
import { effectsOf, repliesOf } from "#fixtures/partition";
import { command, END, local, output, remote, suspend, target } from "#fixtures/partition-commands";

/** The first lease with all of its jitter. */
const LEASE_MS = 2_550;
const MODEL = { limit: "model" };

function callIn(world: LimitPartitions, scope: string, name: string, flow?: Partial<CallFlow>) {
  return world.call(name, flow, { target: target({ scope }) });
}

const end = (world: LimitPartitions, name: string) => world.attempt(name, output(), END);

const slots = (world: LimitPartitions, path: string) =>
  world.home.read((state) => state.flow.slotsInUse(path));

const spent = (world: LimitPartitions, path: string) =>
  world.home.read((state) => state.limits.meters.get(path)?.budgets[0]?.spent);

const cancel = (world: LimitPartitions, name: string) =>
  world.apply({ kind: "cancel-invocation", invocationId: local(name), requestId: undefined });

const grants = (world: LimitPartitions) =>
  effectsOf(world.effects, "limits-granted").filter(({ grant }) => grant.askNumber !== undefined);

/** What the journal says about calls of `acquire` and signals, in order. */
async function answers(world: LimitPartitions, name: string) {
  return (await world.calls.entries(local(name))).flatMap(({ type, body }) => {
    if (type === NOTIFICATION_TYPES.signal) return "signal";
    if (type !== NOTIFICATION_TYPES.call) return [];
    const { result } = decodeNotification(body);
    return result.kind === "failure" ? `${result.failure.code}` : "permit";
  });
}

describe("leases", () => {
  const rules = [limitRule("s", { concurrency: 2 }), limitRule("model", { concurrency: 1 })];

  test("a client hears its refusal although records of its scope wait for the budget", async () => {
    const spent = limitRule("model", { budgets: daily(10), refusesWhenSpent: true });
    const world = await LimitPartitions.open([limitRule("s", { concurrency: 2 }), spent]);
    const flow = { ...MODEL, cost: tokens(10) };
    for (const name of "abcde") await callIn(world, "s", name, { ...flow, refusable: "never" });
    await world.pass(LEASE_MS);

    const answers = repliesOf(await callIn(world, "s", "client", flow));

    expect(answers).toMatchObject([{ result: { failure: { code: 429 } } }]);
  });

  test("a backlog leaves its scope to other calls, and stays there in order", async () => {
    const world = await LimitPartitions.open(rules);
    await world.call("blocker", MODEL);
    const backlog = Array.from({ length: 12 }, (_, at) => `b${at}`);
    for (const name of backlog) await callIn(world, "s", name, MODEL);
    await callIn(world, "s", "buy");
    await world.pass(1_999);
    expect(world.started).toEqual(["blocker"]);

    await world.pass(60_000);
    expect(world.started).toEqual(["blocker", "buy"]);
    expect(await world.home.read(({ limits }) => limits.order.waitingAt("model"))).toBe(2);

    await end(world, "buy");
    for (const name of ["blocker", ...backlog]) await end(world, name);
    expect(await world.leftRows()).toEqual([]);
  });

  test("placeholders do not hold back an urgent call", async () => {
    const world = await LimitPartitions.open(rules);
    await world.call("blocker", MODEL);
    for (const name of ["a", "b", "c"]) await callIn(world, "s", name, MODEL);
    await world.pass(LEASE_MS);
    await callIn(world, "s", "urgent", { ...MODEL, priority: 1 });
    await end(world, "blocker");
    expect(world.started).toEqual(["blocker", "urgent"]);
  });

  test("a full scope idles one shared slot, and only for a lease", async () => {
    const world = await LimitPartitions.open([
      limitRule("s", { concurrency: 3 }),
      limitRule("model", { concurrency: 3 }),
    ]);
    for (const name of ["x", "y", "z"]) await world.call(name, MODEL);
    for (const name of ["a", "b", "c"]) await callIn(world, "s", name, MODEL);
    await world.pass(LEASE_MS);
    for (const name of ["p", "q", "r"]) await callIn(world, "s", name);
    for (const name of ["x", "y", "z"]) await end(world, name);
    expect(await slots(world, "model")).toBe(1);
    await world.pass(2 * LEASE_MS);
    expect(await slots(world, "model")).toBe(0);
  });

  test("a call that needs two limits starts while long calls keep both full", async () => {
    const world = await LimitPartitions.open([
      limitRule("s", { concurrency: 1 }),
      limitRule("model", { concurrency: 1 }),
    ]);
    const add = (at: number) =>
      at % 2 === 0 ? callIn(world, "s", `s${at}`) : world.call(`m${at}`, MODEL);
    for (let at = 0; at < 4; at++) await add(at);
    await callIn(world, "s", "both", MODEL);
    // Each limit frees its slot once a minute, half a minute after the other.
    for (let at = 4; at < 60 && !world.started.includes("both"); at++) {
      await world.pass(30_000);
      await add(at);
      const name = world.started.findLast((each) => each[0] === "sm"[at % 2]) as string;
      if ((await world.calls.status(local(name))) === "invoked") await end(world, name);
    }
    expect(world.started).toContain("both");
  });

  test("two calls with swapped scope and limit both run", async () => {
    const world = await LimitPartitions.open([limitRule("*", { concurrency: 1 })]);
    world.isCutOff = true;
    await callIn(world, "a", "one", { limit: "b" });
    await callIn(world, "b", "two", { limit: "a" });
    world.isCutOff = false;
    await world.pass(0);
    expect(world.started).toEqual([]);
    await world.pass(LEASE_MS);
    await end(world, world.started[0] as string);
    expect(world.started.toSorted()).toEqual(["one", "two"]);
  });

  test("a lost lease returns its units and its share of the pace", async () => {
    const rates = [{ unit: "calls", count: 1, periodMs: DAY_MS }];
    const scope = limitRule("s", { rates, budgets: daily(100) });
    const world = await LimitPartitions.open([scope, limitRule("model", { concurrency: 1 })]);
    await world.call("blocker", MODEL);
    await callIn(world, "s", "a", { ...MODEL, cost: tokens(60) });
    await callIn(world, "s", "other", { cost: tokens(7) });
    await world.pass(LEASE_MS);
    expect(world.started).toEqual(["blocker", "other"]);
    expect(await spent(world, "s")).toBe(7);
  });

  test("max-wait also ends the wait of a call that has lost a lease", async () => {
    const scope = limitRule("s", { concurrency: 1, maxWaitMs: 30_000 });
    const world = await LimitPartitions.open([scope, limitRule("model", { concurrency: 1 })]);
    await world.call("blocker", MODEL);
    await callIn(world, "s", "a", MODEL);
    await callIn(world, "s", "long");
    await world.pass(LEASE_MS);
    await end(world, "blocker");
    await world.pass(30_000);
    expect(await world.calls.status(local("a"))).toBe("free");
  });

  test("a scope without a rule costs no timer, until it gets a rule", async () => {
    const world = await LimitPartitions.open([limitRule("model", { concurrency: 1 })]);
    await world.call("blocker", MODEL);
    for (const name of ["a", "b"]) await callIn(world, "s", name, MODEL);
    expect(effectsOf(world.effects, "set-timer")).toEqual([]);
    await world.setRules(rules);
    await callIn(world, "s", "buy");
    await world.pass(LEASE_MS);
    expect(world.started).toEqual(["blocker", "buy"]);
  });
});

describe("permits", () => {
  const rules = [limitRule("s", { concurrency: 1 }), limitRule("model", { concurrency: 1 })];

  test("a permit enters the journal only with the start of its handler", async () => {
    const world = await LimitPartitions.open(rules);
    await world.call("blocker", MODEL);
    await callIn(world, "s", "agent");
    await world.attempt("agent", acquire(1, "model"), suspend(1));
    await callIn(world, "s", "long");
    await world.call("other", MODEL);
    await end(world, "blocker");
    await world.pass(LEASE_MS);
    expect(await answers(world, "agent")).toEqual([]);
    expect(world.started.at(-1)).toBe("other");

    await end(world, "long");
    await world.attempt("agent", suspend(1));
    await end(world, "other");
    expect(await answers(world, "agent")).toEqual(["permit"]);
    expect(await world.calls.status(local("agent"))).toBe("invoked");
  });

  test("a retry that waits for a budget lends its permit, and takes it again", async () => {
    const world = await LimitPartitions.open([
      limitRule("model", { concurrency: 1 }),
      limitRule("model/*", { budgets: daily(10) }),
    ]);
    for (const name of ["poor", "rich"]) {
      await world.call(name, undefined);
      await world.attempt(name, acquire(1, `model/${name}`, 10));
    }
    await world.attempt("poor", failed(), ASK);
    await world.pass(LEASE_MS);
    expect(await answers(world, "rich")).toEqual(["permit"]);

    await world.pass(DAY_MS);
    expect(grants(world)).toEqual([]);
    await end(world, "rich");
    expect(grants(world)).toHaveLength(1);
    expect([await slots(world, "model"), await spent(world, "model/poor")]).toEqual([1, 10]);
  });

  test.each([
    [3, 3, 0],
    [2, 3, 1],
  ])(
    "under a limit of %i, a retry of three permits has %i slots",
    async (concurrency, taken, grantCount) => {
      const budget = limitRule("model/poor", { budgets: daily(30) });
      const world = await LimitPartitions.open([limitRule("model", { concurrency: 3 }), budget]);
      await world.call("poor", undefined);
      await world.attempt("poor", ...[1, 2, 3].map((at) => acquire(at, "model/poor", 10)));
      await world.attempt("poor", failed(), ASK);
      await world.setRules([limitRule("model", { concurrency }), budget]);
      await world.pass(LEASE_MS);
      if (concurrency === 3) await world.call("other", MODEL);
      await world.pass(DAY_MS - (world.nowMs % DAY_MS));
      expect([await slots(world, "model"), grants(world).length]).toEqual([taken, grantCount]);
    },
  );

  test("a handler that has slept keeps its permit while it waits for its scope", async () => {
    const world = await LimitPartitions.open(rules);
    await callIn(world, "s", "agent");
    await world.attempt("agent", acquire(1, "model"), suspend(9));
    await callIn(world, "s", "long");
    await cancel(world, "agent");
    await world.pass(60_000);
    expect(await slots(world, "model")).toBe(1);
  });

  test("a short max_wait lets the home answer first", async () => {
    const world = await LimitPartitions.open(rules);
    world.isCutOff = true;
    for (const name of ["first", "late"]) {
      await world.call(name, undefined);
      await world.attempt(name, acquire(1, "model", 0, 1));
    }
    await world.pass(500);
    world.isCutOff = false;
    await world.pass(0);
    const both = [await answers(world, "first"), await answers(world, "late")];
    expect(both).toEqual([["permit"], ["429"]]);
  });

  test("max_wait withdraws a request, and a grant in time ends its timer", async () => {
    const world = await LimitPartitions.open(rules);
    for (const name of ["first", "late"]) {
      await world.call(name, undefined);
      await world.attempt(name, acquire(1, "model", 0, 5_000));
    }
    await world.pass(4_999);
    expect(await answers(world, "late")).toEqual([]);
    await world.pass(1);
    const release = { kind: "release", permit: `${local("first")}.1`, used: [] } as const;
    await world.attempt("first", permitCall(release, 2, false));
    expect([await answers(world, "first"), await answers(world, "late")]).toEqual([
      ["permit"],
      ["429"],
    ]);
    expect(await slots(world, "model")).toBe(0);
  });
});

describe("large calls", () => {
  const cost = (count: number, limit = "model") => ({ limit, cost: tokens(count) });
  const endUsing = (world: LimitPartitions, name: string, count: number) => {
    const result = { kind: "success", value: new Uint8Array() } as const;
    return world.attempt(name, command({ kind: "output", result, used: tokens(count) }), END);
  };

  test("small calls pass, and the large one goes first in the next period", async () => {
    const world = await LimitPartitions.open([limitRule("model", { budgets: daily(1_000) })]);
    await world.call("first", cost(100));
    await world.call("large", cost(1_000, "model/a"));
    for (let at = 0; at < 12; at++) await world.call(`small${at}`, cost(100, "model/b"));
    expect(world.started).toHaveLength(10);
    await world.pass(DAY_MS);
    expect(world.started.slice(10)).toEqual(["large"]);
  });

  test("a deferred call goes when a settlement leaves room, also behind a larger one", async () => {
    const world = await LimitPartitions.open([limitRule("model", { budgets: daily(1_000) })]);
    await world.call("first", cost(600));
    await world.call("largest", cost(1_000));
    await world.call("large", cost(600));
    await endUsing(world, "first", 10);
    expect(world.started).toEqual(["first", "large"]);
    await cancel(world, "largest");
    await end(world, "large");
    expect(await world.leftRows()).toEqual([]);
  });

  test("a deferred call leaves its scope to smaller calls", async () => {
    const rules = [limitRule("s", { concurrency: 1 }), limitRule("model", { budgets: daily(100) })];
    const world = await LimitPartitions.open(rules);
    await world.call("first", cost(1));
    await callIn(world, "s", "large", cost(100));
    await callIn(world, "s", "small", cost(1));
    expect(world.started).toEqual(["first", "small"]);
  });

  test.each([false, true])(
    "a backlog of large calls stays in its scope; kept: %s",
    async (holdsUntilEnd) => {
      const world = await LimitPartitions.open([
        limitRule("s", { concurrency: 2, holdsUntilEnd }),
        limitRule("model", { maxWaiting: 5 }),
        limitRule("model/*", { budgets: daily(1_000) }),
      ]);
      await world.call("first", cost(950, "model/s"));
      const backlog = Array.from({ length: 10 }, (_, at) => `large${at}`);
      for (const [at, name] of backlog.entries())
        await callIn(world, "s", name, cost(70 + at, "model/s"));
      await callIn(world, "s", "small", cost(40, "model/s"));
      await world.pass(60_000);
      expect(world.started).toEqual(["first", "small"]);
      expect(await world.home.read(({ limits }) => limits.order.waitingAt("model"))).toBe(2);

      for (const name of world.started) await end(world, name);
      await world.pass(DAY_MS);
      for (const name of backlog) await end(world, name);
      expect(await world.leftRows()).toEqual([]);
    },
  );

  test("a deferred call keeps its grant while its scope is busy for minutes", async () => {
    const rules = [limitRule("s", { concurrency: 1 }), limitRule("model", { budgets: daily(100) })];
    const world = await LimitPartitions.open(rules);
    await world.call("first", cost(50));
    await callIn(world, "s", "large", cost(100));
    await callIn(world, "s", "long");
    for (const name of ["a", "b"]) await world.call(name, cost(50));
    await world.pass(DAY_MS - (world.nowMs % DAY_MS) + 300_000);
    await end(world, "long");
    expect(world.started).toEqual(["first", "long", "a", "large"]);
  });

  test("a deferred call does not keep a shared slot while its scope is busy", async () => {
    const shared = [
      limitRule("model", { concurrency: 1 }),
      limitRule("model/*", { budgets: daily(100) }),
    ];
    const world = await LimitPartitions.open([limitRule("s", { concurrency: 1 }), ...shared]);
    await world.call("first", cost(50, "model/s"));
    await end(world, "first");
    await callIn(world, "s", "large", cost(100, "model/s"));
    await callIn(world, "s", "long");
    await world.pass(DAY_MS - (world.nowMs % DAY_MS) + 100);
    await world.call("other", cost(1, "model/t"));
    await world.pass(LEASE_MS);
    expect(world.started).toEqual(["first", "long", "other"]);
  });

  test("a call that has waited too long for a spent budget hears the time of its reset", async () => {
    const rule = limitRule("model", { budgets: daily(100), maxWaitMs: 5_000 });
    const world = await LimitPartitions.open([rule]);
    for (const name of ["first", "late"]) await world.call(name, cost(100));
    await world.pass(5_000);
    const metadata = [["retry-after", `${(DAY_MS - (world.nowMs % DAY_MS)) / 1_000}`]];
    const { reply } = effectsOf(world.effects, "reply").at(-1) ?? {};
    expect(reply).toMatchObject({ result: { failure: { code: 429, metadata } } });
  });

  test("max-wait counts from the arrival of a deferred call", async () => {
    const rule = limitRule("model", { concurrency: 1, budgets: daily(100), maxWaitMs: 5_000 });
    const world = await LimitPartitions.open([rule]);
    await world.call("first", cost(1));
    await world.call("small", cost(1));
    await world.call("large", cost(100));
    await world.pass(3_000);
    await end(world, "first");
    await world.pass(2_000);
    expect(await world.calls.status(local("large"))).toBe("free");
  });
});

describe("cancellations", () => {
  test("a request for a permit fails behind the signal, and takes no slot", async () => {
    const world = await LimitPartitions.open([limitRule("model", { concurrency: 1 })]);
    await world.call("blocker", MODEL);
    await world.call("agent", undefined);
    await world.attempt("agent", acquire(1, "model"));
    await cancel(world, "agent");
    await end(world, "blocker");
    expect(await answers(world, "agent")).toEqual(["signal", "409"]);
    expect(await slots(world, "model")).toBe(0);
  });

  test("the SDK's cancel of acquire frees a permit from after the signal, and no other", async () => {
    const world = await LimitPartitions.open([limitRule("model", { concurrency: 2 })]);
    await world.call("agent", undefined);
    await world.attempt("agent", acquire(1, "model"));
    await cancel(world, "agent");
    await world.attempt("agent", acquire(2, "model"), acquire(3, "model"));
    for (const number of [3, 2, 1]) {
      const signal = { signal: CANCEL_SIGNAL, result: { kind: "void" } } as const;
      const targetId = remote(`permit-${number}`);
      await world.attempt("agent", command({ kind: "send-signal", targetId, ...signal }));
    }
    expect(await answers(world, "agent")).toEqual(["permit", "signal", "permit", "409"]);
    expect(await slots(world, "model")).toBe(1);
  });

  test("a new request fails if its budget is spent, and goes if it is not", async () => {
    const world = await LimitPartitions.open([limitRule("model", { budgets: daily(10) })]);
    await world.call("agent", undefined);
    await cancel(world, "agent");
    await world.attempt("agent", acquire(1, "model", 10), acquire(2, "model", 10));
    expect(await answers(world, "agent")).toEqual(["signal", "permit", "429"]);
  });

  test("a retry that waits for a budget goes into debt, and still keeps the rate", async () => {
    const rates = [{ unit: "calls", count: 1, periodMs: 1_000 }];
    const world = await LimitPartitions.open([limitRule("model", { budgets: daily(10), rates })]);
    for (const name of ["a", "b"]) await world.call(name, { ...MODEL, cost: tokens(10) });
    await world.attempt("a", STARTED, failed(), ASK);
    await cancel(world, "a");
    expect(grants(world)).toEqual([]);
    await world.pass(1_100);
    expect(grants(world)).toHaveLength(1);
    expect([world.started, await spent(world, "model")]).toEqual([["a"], 20]);
  });
});

test("a new leader's attempt goes into debt, and a retry after a failure waits", async () => {
  const world = await LimitPartitions.open([limitRule("model", { budgets: daily(10) })]);
  await world.call("a", { ...MODEL, cost: tokens(10) });
  await world.attempt("a", ASK);
  await world.attempt("a", failed(), ASK);
  expect([grants(world).length, await spent(world, "model")]).toEqual([1, 20]);
});

describe("changes of rules", () => {
  const { service, handler } = target();

  test("a short form reaches a call that already retries", async () => {
    const world = await LimitPartitions.open([]);
    for (const name of ["a", "b"]) await world.call(name, undefined);
    const handlerLimits = [{ service, handler, path: service }];
    await world.setRules([limitRule(service, { concurrency: 1 })], { handlerLimits });
    for (const name of ["a", "b"]) await world.attempt(name, failed(), ASK);
    expect(grants(world)).toHaveLength(1);
  });

  test("a backlog moves to a new short form in several records, and keeps its limit", async () => {
    const world = await LimitPartitions.open([limitRule(service, { concurrency: 1 })], {
      isApart: false,
    });
    for (let at = 0; at < 600; at++) await world.call(`c${at}`, { limit: service });
    const path = `${service}/${handler}`;
    const handlerLimits = [{ service, handler, path }];
    await world.setRules([limitRule(path, { concurrency: 2 })], { handlerLimits });
    expect(world.started).toHaveLength(3);
    expect(effectsOf(world.effects, "enqueue-outbox").length).toBeGreaterThan(0);
  });

  test("a call keeps the stet.limit with which it was accepted", async () => {
    const world = await LimitPartitions.open([]);
    await world.setRules([], { handlerLimits: [{ service, handler, path: "new" }] });
    await world.call("a", { limit: "old" });
    expect([await slots(world, "old"), await slots(world, "new")]).toEqual([1, 0]);
  });

  test("a resumed call does not stand behind a budget that came later", async () => {
    const heavy = limitRule("model/a", { weight: 100 });
    const world = await LimitPartitions.open([limitRule("model", { concurrency: 1 }), heavy]);
    await world.call("resumed", { limit: "model/b" });
    await world.attempt("resumed", suspend(9));
    await world.call("first", MODEL);
    for (const name of ["rich", "poor"]) {
      await world.call(name, { limit: "model/a", cost: tokens(10) });
    }
    await cancel(world, "resumed");
    await world.setRules([limitRule("model", { concurrency: 1, budgets: daily(10) }), heavy]);
    for (let at = 0; at < 2; at++) await end(world, world.started.at(-1) as string);
    expect(world.started.slice(2).toSorted()).toEqual(["resumed", "rich"]);
  });

  test("without until-end, a suspended parent gives its slot to the child", async () => {
    const rule = limitRule("model", { concurrency: 1, holdsUntilEnd: true });
    const world = await LimitPartitions.open([rule]);
    await world.call("parent", MODEL);
    await world.attempt("parent", suspend(9));
    await world.call("child", MODEL);
    await world.setRules([limitRule("model", { concurrency: 1 })]);
    expect(world.started).toEqual(["parent", "child"]);
  });

  test("a call that a short form moves into its own scope keeps no placeholder", async () => {
    const rules = [limitRule("s", { concurrency: 2 }), limitRule("model", { concurrency: 1 })];
    const world = await LimitPartitions.open(rules);
    const { service, handler } = target();
    const moveTo = (path: string) =>
      world.setRules(rules, { handlerLimits: [{ service, handler, path }] });
    await moveTo("model");
    await world.call("blocker", undefined);
    await callIn(world, "s", "a");
    await world.pass(LEASE_MS);
    await moveTo("s/x");
    await end(world, "blocker");
    const claims = await world.calls.read(({ limits }) => limits.claims.get(local("a")));
    expect(claims?.tickets.map(({ purpose }) => purpose)).toEqual(["run"]);
  });

  test("a held call that was running keeps no permit that comes later", async () => {
    const rules = [limitRule("model", { concurrency: 1 })];
    const world = await LimitPartitions.open(rules);
    await world.call("free", MODEL, { target: target({ service: "Free" }) });
    await world.call("held", undefined);
    await world.attempt("held", acquire(1, "model"));
    await world.setRules(rules, { released: ["Free"] });
    await end(world, "free");
    expect(await slots(world, "model")).toBe(0);

    await world.setRules(rules);
    await world.attempt("held", ASK);
    expect([await answers(world, "held"), await slots(world, "model")]).toEqual([["permit"], 1]);
  });

  test("a pause before the last attempt keeps the use that the output names", async () => {
    const world = await LimitPartitions.open([limitRule("model", { budgets: daily(100) })]);
    await world.call("a", { ...MODEL, cost: tokens(10) });
    const result = { kind: "success", value: new Uint8Array() } as const;
    await world.attempt("a", command({ kind: "output", result, used: tokens(3) }), failed());
    const operation = { invocationId: local("a"), requestId: undefined };
    await world.apply({ kind: "pause-invocation", ...operation });
    await world.apply({ kind: "resume-invocation", ...operation, pinChange: { kind: "keep" } });
    await world.attempt("a", END);
    expect(await spent(world, "model")).toBe(13);
  });

  test("the calls of a held service wait aside, and keep their order", async () => {
    const rules = [limitRule("model", { concurrency: 1 })];
    const world = await LimitPartitions.open(rules);
    for (const name of ["a", "b", "c"]) await world.call(name, MODEL);
    await world.call("free", MODEL, { target: target({ service: "Free" }) });
    await world.setRules(rules, { released: ["Free"] });
    await world.apply({
      kind: "review-claims",
      reviewed: [],
      held: [local("a")],
      neverStarted: [],
    });
    await end(world, "free");
    await world.setRules(rules);
    await end(world, "b");
    expect(world.started).toEqual(["a", "free", "b", "c"]);
  });
});

test("a deadlock of format 5 ends with the upgrade", async () => {
  const rules = [limitRule("s", { concurrency: 1 }), limitRule("model", { concurrency: 1 })];
  const world = await LimitPartitions.open(rules, { isFormat5: true });
  await callIn(world, "s", "agent");
  await world.attempt("agent", acquire(1, "model"), acquire(2, "model"), suspend(9));
  await callIn(world, "s", "chat", { ...MODEL, isScopeFirst: true });
  await cancel(world, "agent");
  await world.pass(DAY_MS);
  expect(world.started).toEqual(["agent"]);

  world.isFormat5 = false;
  await world.setRules(rules);
  await world.pass(LEASE_MS);
  expect(await answers(world, "agent")).toEqual(["permit", "signal", "409"]);
  for (const name of ["agent", "chat"]) await end(world, name);
  expect(await world.leftRows()).toEqual([]);
});

test("a call of format 5 keeps its scope although the home already defers it", async () => {
  const rules = [limitRule("s", { concurrency: 1 }), limitRule("model", { budgets: daily(100) })];
  const waits = { kind: "waits", handlerLimits: [], released: [] } as const;
  const old = await LimitPartitions.open(rules, { isFormat5: true });
  await old.home.apply({ kind: "update-rules", rules: [...rules, waits] });
  await old.call("first", { ...MODEL, cost: tokens(1) });
  await callIn(old, "s", "large", { ...MODEL, cost: tokens(100), isScopeFirst: true });
  await old.pass(DAY_MS);
  expect([old.started, await slots(old, "s")]).toEqual([["first", "large"], 1]);
});
