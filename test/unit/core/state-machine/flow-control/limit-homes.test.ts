// Method: records are applied directly to the partition of the calls and to that of the home.
import { describe, expect, test } from "vitest";
import { type AttemptEvent, failureOf } from "#core/model/index";
import { budgetPeriodEndMs } from "#core/state-machine/flow-control/coordinator/calendar";
import { ASK, acquire, DAY_MS, daily, failed, STARTED, tokens } from "#fixtures/limit-events";
import { LimitPartitions, limitRule, permitCall } from "#fixtures/limit-partitions";

import { CRAMPED, effectsOf, repliesOf } from "#fixtures/partition";
import {
  command,
  END,
  local,
  objectTarget,
  output,
  suspend,
  target,
} from "#fixtures/partition-commands";

const perSecond = (count: number, burst?: number) => [
  { unit: "calls", count, periodMs: 1_000, burst },
];

function outputUsing(count: number): AttemptEvent {
  return command({
    kind: "output",
    result: { kind: "success", value: new Uint8Array() },
    used: tokens(count),
  });
}

async function callMany(
  world: LimitPartitions,
  prefix: string,
  count: number,
  flow: Parameters<LimitPartitions["call"]>[1],
) {
  for (let i = 0; i < count; i++) await world.call(`${prefix}${i}`, flow);
}

/** Ends the calls one after the other as they start, and returns their first letters. */
async function serve(world: LimitPartitions, count: number): Promise<string> {
  const from = world.started.length - 1;
  for (let i = 0; i < count; i++)
    await world.attempt(world.started[from + i] as string, output(), END);
  return world.started
    .slice(from + 1)
    .map((name) => name[0])
    .join("");
}

async function spent(world: LimitPartitions, path: string): Promise<number | undefined> {
  return world.home.read((state) => state.limits.meters.get(path)?.budgets[0]?.spent);
}

const countIn = (text: string, letter: string) => text.split(letter).length - 1;

describe.each([{ isApart: true }, { isApart: false }])("a limit, home apart: $isApart", (place) => {
  const open = (...rules: Parameters<typeof LimitPartitions.open>[0]) =>
    LimitPartitions.open(rules, place);

  test("keys take turns, and a new weight applies to calls that wait", async () => {
    const world = await open(limitRule("m", { concurrency: 1 }));
    await callMany(world, "a", 60, { limit: "m/a" });
    await callMany(world, "b", 40, { limit: "m/b" });
    expect(await serve(world, 10)).toBe("ababababab");
    await world.setRules([limitRule("m", { concurrency: 1 }), limitRule("m/b", { weight: 4 })]);
    await serve(world, 2);
    expect(countIn(await serve(world, 30), "b")).toBe(24);
  });

  test("each priority has ten times the turns of the next, and none starves", async () => {
    const world = await open(limitRule("m", { concurrency: 1 }));
    await callMany(world, "c", 5, { limit: "m", priority: 3 });
    await callMany(world, "b", 40, { limit: "m", priority: 2 });
    const order = await serve(world, 35);
    expect(order.slice(0, 9)).toBe("bbbbbbbbb");
    expect(countIn(order, "c")).toBe(3);
  });

  test("a unit stays taken until its start is reported, and returns a period later", async () => {
    const world = await open(limitRule("m", { rates: perSecond(2, 2) }));
    await callMany(world, "a", 4, { limit: "m" });
    await world.pass(5_000);
    expect(world.started).toEqual(["a0", "a1"]);
    await world.attempt("a0", STARTED);
    await world.pass(1_000);
    expect(world.started).toHaveLength(2);
    await world.pass(10);
    expect(world.started).toHaveLength(3);
  });

  test("starts are spread evenly, and all rates of all levels hold together", async () => {
    const slow = [...perSecond(10), { unit: "tokens", count: 100, periodMs: 10_000, burst: 100 }];
    const world = await open(
      limitRule("m", { rates: perSecond(20) }),
      limitRule("m/*", { rates: slow }),
    );
    await callMany(world, "a", 5, { limit: "m/a", cost: tokens(50) });
    for (const tenant of "bcd") await callMany(world, tenant, 10, { limit: `m/${tenant}` });
    expect(world.started).toHaveLength(2);
    await world.pass(500);
    expect(world.started).toHaveLength(12);
    expect(world.started.filter((name) => name[0] === "a")).toHaveLength(2);
  });

  test("a budget reserves first, settles at the end, and renews with its period", async () => {
    const world = await open(limitRule("m", { budgets: daily(100) }));
    await callMany(world, "a", 4, { limit: "m", cost: tokens(40) });
    expect(world.started).toEqual(["a0", "a1"]);
    await world.attempt("a0", outputUsing(15), END);
    expect([world.started.length, await spent(world, "m")]).toEqual([3, 95]);
    await world.attempt("a1", outputUsing(70), END);
    await world.apply({ kind: "kill-invocation", invocationId: local("a2"), requestId: undefined });
    expect([world.started.length, await spent(world, "m")]).toEqual([3, 125]);
    await world.pass(DAY_MS);
    await world.attempt("a3", output(), END);
    expect([await spent(world, "m"), await world.leftRows()]).toEqual([40, []]);
  });

  test("a resumed call needs no units, and settles what it reserved before", async () => {
    const world = await open(limitRule("m", { concurrency: 1, budgets: daily(50) }));
    await callMany(world, "a", 2, { limit: "m", cost: tokens(40) });
    await world.attempt("a0", suspend(1));
    const resume = {
      invocationId: local("a0"),
      requestId: undefined,
      pinChange: { kind: "keep" },
    } as const;
    await world.apply({ kind: "resume-invocation", ...resume });
    await world.attempt("a0", outputUsing(10), END);
    expect([world.started, await spent(world, "m")]).toEqual([["a0", "a0", "a1"], 50]);
  });

  test("a retry is a start, unless the attempt before never reached its handler", async () => {
    const world = await open(limitRule("m", { budgets: daily(100) }));
    await world.call("a", { limit: "m", cost: tokens(40) });
    await world.attempt("a", failed({ neverStarted: true }));
    expect(await spent(world, "m")).toBe(0);
    for (const expected of [[7], [7], []]) {
      const granted = effectsOf(await world.attempt("a", ASK), "limits-granted");
      expect(granted.map(({ grant }) => grant.askNumber)).toEqual(expected);
      if (expected.length > 0) await world.attempt("a", failed());
    }
    expect(await spent(world, "m")).toBe(80);
  });

  test("a start that was only assumed costs nothing, unlike one before a suspension", async () => {
    const world = await open(limitRule("m", { budgets: daily(100) }));
    for (const name of ["a", "b"]) await world.call(name, { limit: "m", cost: tokens(40) });
    await world.attempt("a", STARTED);
    await world.attempt("a", failed({ neverStarted: true }));
    expect(await spent(world, "m")).toBe(40);

    await world.attempt(
      "b",
      command({ kind: "sleep", completionId: 1, wakeUpTimeMs: world.nowMs + 5 }),
      suspend(1),
    );
    await world.pass(10);
    await world.attempt("b", STARTED, failed({ neverStarted: true }));
    expect(await spent(world, "m")).toBe(40);
  });

  test("a call keeps its slot through a short backoff only", async () => {
    const world = await open(limitRule("m", { concurrency: 1 }));
    await callMany(world, "a", 3, { limit: "m" });
    await world.attempt("a0", failed());
    expect(effectsOf(await world.attempt("a0", ASK), "limits-granted")).toHaveLength(1);
    expect(world.started).toEqual(["a0"]);
    await world.attempt("a0", failed({ freesSlots: true }));
    expect(effectsOf(await world.attempt("a0", ASK), "limits-granted")).toEqual([]);
    expect(effectsOf(await world.attempt("a1", output(), END), "limits-granted")).toHaveLength(1);
    expect(world.started).toEqual(["a0", "a1"]);
  });

  test("a level that holds until the end counts suspended calls, and others do not", async () => {
    const world = await open(
      limitRule("m", { concurrency: 1 }),
      limitRule("m/*", { concurrency: 1, holdsUntilEnd: true }),
    );
    await callMany(world, "a", 2, { limit: "m/a" });
    await world.call("b", { limit: "m/b" });
    await world.attempt("a0", suspend(1));
    await world.attempt("b", output(), END);
    expect(world.started).toEqual(["a0", "b"]);
    await world.apply({
      kind: "cancel-invocation",
      invocationId: local("a0"),
      requestId: undefined,
    });
    await world.attempt("a0", output(), END);
    expect(world.started).toEqual(["a0", "b", "a0", "a1"]);
  });

  test("a send under a cap is answered after the decision, and may be tried again", async () => {
    const world = await open(limitRule("m", { concurrency: 1, maxWaiting: 1 }));
    const send = async (name: string) =>
      repliesOf(await world.call(name, { limit: "m" }, { mode: "send" }));
    expect([await send("a"), await send("b")]).toMatchObject([
      [{ kind: "submitted" }],
      [{ kind: "submitted" }],
    ]);
    const failure = { code: 429, metadata: [["retry-after", "1"]] };
    expect(await send("c")).toMatchObject([{ kind: "result", result: { failure } }]);
    await world.attempt("a", output(), END);
    expect(await send("c")).toMatchObject([{ kind: "submitted", status: "accepted" }]);
  });

  test("a dropped send keeps its result, until its key is used again", async () => {
    const world = await open(limitRule("m", { concurrency: 1, maxWaiting: 1, dropsOldest: true }));
    const retention = { completionMs: DAY_MS, journalMs: DAY_MS };
    const send = { mode: "send", retention } as const;
    const exclusive = { ...send, target: objectTarget() };
    await world.call("runs", { limit: "m" });
    await world.call("keyed", { limit: "m" }, { ...send, idempotencyKey: "key" });
    await world.call("plain", { limit: "m" }, exclusive);
    await world.call("last", { limit: "m" }, send);
    expect(await world.calls.status(local("keyed"))).toBe("completed");
    const kept = await world.calls.read((state) => state.invocations.get(local("plain")));
    expect(kept).toMatchObject({ kind: "completed", result: { failure: { code: 429 } } });
    await world.call("same key", { limit: "m" }, exclusive);
    await world.attempt("runs", output(), END);
    expect(world.started).toEqual(["runs", "same key"]);
    await world.call("keyed", { limit: "m" }, { ...send, idempotencyKey: "key" });
    await world.attempt("same key", output(), END);
    expect(world.started.at(-1)).toBe("keyed");
    // A call that has run keeps its key, whatever its result.
    const result = { kind: "failure", failure: failureOf(429, "of the handler") } as const;
    await world.attempt("keyed", command({ kind: "output", result }), END);
    await world.call("keyed", { limit: "m" }, { ...send, idempotencyKey: "key" });
    expect(await world.calls.status(local("keyed"))).toBe("completed");
  });

  test("caps drop the oldest and end long waits, but not those of subscriptions", async () => {
    const world = await open(
      limitRule("m", { concurrency: 1, maxWaiting: 3, dropsOldest: true, maxWaitMs: 1_000 }),
    );
    await world.call("runs", { limit: "m" });
    await world.call(
      "record",
      { limit: "m/a" },
      { invokedBy: { kind: "subscription", subscriptionId: "sub" } },
    );
    for (const name of "cba") {
      await world.call(name, { limit: `m/${name}` });
      await world.pass(100);
    }
    const refused = () =>
      repliesOf(world.effects).map(
        (each) => each.kind === "result" && world.nameOf(each.invocationId),
      );
    expect(refused()).toEqual(["c"]);
    await world.pass(800);
    expect(refused()).toEqual(["c", "b"]);
    await world.pass(5_000);
    expect(refused()).toEqual(["c", "b", "a"]);
    expect(await world.calls.status(local("record"))).toBe("inboxed");
  });

  test("a record is refused on arrival, or else never", async () => {
    const world = await open(
      limitRule("m", { concurrency: 1, maxWaiting: 1, dropsOldest: true, maxWaitMs: 1_000 }),
    );
    const send = async (name: string, to = target()) => {
      const flow = { limit: "m", refusable: "on-arrival" } as const;
      return repliesOf(await world.call(name, flow, { mode: "send", target: to }))[0];
    };

    const answers = [];
    for (const name of ["runs", "behind its key"]) answers.push(await send(name, objectTarget()));
    for (const name of ["waits", "one too many"]) answers.push(await send(name));
    await world.pass(5_000);
    for (const name of ["runs", "waits"]) await world.attempt(name, output(), END);

    const confirmed = { kind: "submitted" };
    const refused = { isRefused: true, result: { failure: { code: 429 } } };
    expect(answers).toMatchObject([confirmed, confirmed, confirmed, refused]);
    expect(world.started).toEqual(["runs", "waits", "behind its key"]);
  });

  test("a cost that can never fit fails at once, as does one beyond a budget that refuses", async () => {
    const world = await open(limitRule("m/*", { budgets: daily(100), refusesWhenSpent: true }));
    const cost = async (name: string, count: number) =>
      repliesOf(await world.call(name, { limit: "m/a", cost: tokens(count) }));
    const message = expect.stringContaining('rule "m/*"');
    expect(await cost("a", 101)).toMatchObject([{ result: { failure: { code: 400, message } } }]);
    expect(await cost("b", 100)).toEqual([]);
    const budget = ["budget", expect.stringContaining('"level":"m/a"')];
    const metadata = [["retry-after", `${(DAY_MS - world.nowMs) / 1_000}`], budget];
    expect(await cost("c", 1)).toMatchObject([{ result: { failure: { code: 429, metadata } } }]);
  });

  test("a small call does not overtake a large one whose turn it is at a rate", async () => {
    const rates = [{ unit: "tokens", count: 100, periodMs: 1_000, burst: 100 }];
    const world = await open(limitRule("m", { rates }));
    for (const [name, count] of [
      ["a", 60],
      ["b", 60],
      ["c", 1],
    ] as const) {
      await world.call(name, { limit: `m/${name}`, cost: tokens(count) });
    }
    expect(world.started).toEqual(["a"]);
    await world.apply({
      kind: "cancel-invocation",
      invocationId: local("b"),
      requestId: undefined,
    });
    expect(world.started).toEqual(["a", "c"]);
  });

  test("a rejection closes the level, and each success doubles what may go", async () => {
    const world = await open(limitRule("m", { backOffOn: ["429"], budgets: daily(1_000) }));
    await callMany(world, "a", 2, { limit: "m", cost: tokens(10) });
    await world.attempt("a0", failed({ word: "429", delayMs: 5_000, freesSlots: true }));
    await callMany(world, "b", 10, { limit: "m" });
    await world.pass(4_000);
    // This grant is older than the rejection, so it does not extend the wait.
    await world.attempt("a1", failed({ word: "429", delayMs: 5_000, freesSlots: true }));
    expect([world.started.length, await spent(world, "m")]).toEqual([2, 0]);
    await world.pass(1_000);
    expect(world.started.slice(2)).toEqual(["b0"]);
    await world.attempt("b0", output(), END);
    expect(world.started.slice(3)).toEqual(["b1", "b2"]);
  });

  test("a retry pays for its permits again, together, while they keep their slots", async () => {
    const world = await open(limitRule("m", { concurrency: 2, budgets: daily(1_000) }));
    await callMany(world, "a", 2, undefined);
    await world.attempt("a0", acquire(1, "m", 10), acquire(2, "m", 20));
    await world.attempt("a1", acquire(1, "m", 100));
    await world.attempt("a0", failed({ freesSlots: true }));
    expect(effectsOf(await world.attempt("a0", ASK), "limits-granted")).toHaveLength(1);
    expect(await spent(world, "m")).toBe(60);
    const release = { kind: "release", permit: `${local("a0")}.2`, used: tokens(5) } as const;
    await world.attempt("a0", permitCall(release, 3, false));
    expect(await spent(world, "m")).toBe(145);
    expect((await world.calls.journal(local("a1"))).at(-1)).toBe("+Call");
    for (const name of ["a0", "a1"]) await world.attempt(name, output(), END);
    expect(await world.leftRows()).toEqual([]);
  });

  test("a handler gets a permit of the full limit that it runs under", async () => {
    const world = await open(limitRule("m", { concurrency: 1 }));
    await world.call("a", { limit: "m" });
    await world.attempt("a", acquire(1, "m"), suspend(1));
    expect(world.started).toEqual(["a", "a"]);
  });

  test("a changed rule lets more go than one record grants", async () => {
    const world = await open(limitRule("m", { concurrency: 1 }));
    await callMany(world, "a", 300, { limit: "m" });
    await world.setRules([]);
    expect(world.started).toHaveLength(300);
  });
});

test("in format 5, calls with swapped scope and limit do not wait for each other", async () => {
  const rules = [limitRule("*", { concurrency: 1 })];
  const world = await LimitPartitions.open(rules, { isFormat5: true });
  world.isCutOff = true;
  await world.call("a", { limit: "x" }, { target: target({ scope: "y" }) });
  await world.call("b", { limit: "y" }, { target: target({ scope: "x" }) });
  world.isCutOff = false;
  await world.pass(0);
  expect(await serve(world, 2)).toBe("b");
  expect(await world.leftRows()).toEqual([]);
});

test("a rule counts the calls of its scope that ran before it came", async () => {
  const world = await LimitPartitions.open([], { isApart: false });
  const scoped = { target: target({ scope: "s" }) };
  await world.call("a", undefined, scoped);
  await world.setRules([limitRule("s", { concurrency: 1 })]);
  await world.call("b", undefined, scoped);
  expect(world.started).toEqual(["a"]);
  expect(await serve(world, 2)).toBe("b");
  expect(await world.leftRows()).toEqual([]);
});

test.each([
  ["day", "2026-03-28T23:30Z", "2026-03-29T22:00Z"],
  ["day", "2026-10-24T22:00Z", "2026-10-25T23:00Z"],
  ["hour", "2026-10-25T00:30Z", "2026-10-25T01:00Z"],
  ["month", "2026-02-28T23:00Z", "2026-03-31T22:00Z"],
  ["month", "2026-12-31T22:59Z", "2026-12-31T23:00Z"],
] as const)("the %s of %s in Berlin ends at %s", (per, time, end) => {
  const offsets = [
    { fromMs: 0, minutes: 60 },
    { fromMs: Date.parse("2026-03-29T01:00Z"), minutes: 120 },
    { fromMs: Date.parse("2026-10-25T01:00Z"), minutes: 60 },
  ];
  expect(budgetPeriodEndMs({ unit: "calls", count: 1, per, offsets }, Date.parse(time))).toBe(
    Date.parse(end),
  );
});

test("months in UTC end as the calendar says, in leap years too", () => {
  for (let month = 0; month < 12 * 140; month++) {
    const endMs = Date.UTC(1970, month + 1);
    const budget = { unit: "calls", count: 1, per: "month", offsets: [] } as const;
    expect([
      budgetPeriodEndMs(budget, Date.UTC(1970, month)),
      budgetPeriodEndMs(budget, endMs - 1),
    ]).toEqual([endMs, endMs]);
  }
});

test.each(["m/", ""])(
  "a record that grants many waiting tickets of %s* misses few rows",
  async (above) => {
    const rules = [
      limitRule("m", { concurrency: 100 }),
      limitRule(`${above}*`, { concurrency: 1, budgets: daily(9) }),
    ];
    const world = await LimitPartitions.open(rules, { sizes: CRAMPED });
    for (let i = 0; i < 600; i++) {
      await world.call(`a${i}`, { limit: `${above}k${i % (above === "" ? 100 : 200)}` });
      // Each record would otherwise move all unwritten rows within the tiny caches.
      if (i % 20 === 0) await Promise.all([world.calls.flush(), world.home.flush()]);
    }
    world.isCutOff = true;
    for (const name of world.started) await world.attempt(name, output(), END);
    await world.home.flush();
    // These records push the rows out of memory.
    for (let i = 0; i < 3; i++) await world.setRules(rules);
    const { misses } = world.home;
    world.isCutOff = false;
    await world.pass(0);
    expect(world.started).toHaveLength(200);
    expect(world.home.misses - misses).toBeLessThan(8);
  },
);
