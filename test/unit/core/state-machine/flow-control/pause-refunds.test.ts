// Method: records are applied directly to the partition of the calls and to the coordinator.
import { expect, test } from "vitest";
import { ASK, daily, failed, STARTED, stepPermit, tokens } from "#fixtures/limit-events";
import { LimitPartitions, limitRule, permitCall } from "#fixtures/limit-partitions";
import {
  DEPLOYMENT,
  END,
  local,
  output,
  PIN,
  run,
  runResult,
  suspend,
} from "#fixtures/partition-commands";
import { stub } from "../../../stub.ts";

const RULES = [limitRule("m", { budgets: daily(100) })];
const ORDERED = { ...PIN, libraryOrder: "2" };
const OF_CALL = { invocationId: local("a"), requestId: undefined };

async function open(refundsPauses: true | undefined = undefined) {
  const world = await LimitPartitions.open(RULES);
  await world.setRules(RULES, { isolatesFailures: true, refundsPauses });
  return {
    world,
    spent: () => world.home.read(({ limits }) => limits.meters.get("m")?.budgets[0]?.spent ?? 0),
    pause: async (neverStarted: true | undefined) => {
      await world.apply({ kind: "pause-invocation", ...OF_CALL, afterStep: true });
      await world.attempt("a", { kind: "pause", cause: undefined, isAskedFor: true, neverStarted });
    },
    resume: () =>
      world.apply({ kind: "resume-invocation", ...OF_CALL, pinChange: { kind: "keep" } }),
  };
}

test.each([
  [true, 0],
  [undefined, 10],
] as const)("a pause with neverStarted %s leaves %i of a call's cost spent", async (flag, left) => {
  const { world, spent, pause } = await open();
  await world.call("a", { limit: "m", cost: tokens(10) });

  await pause(flag);

  expect(await spent()).toBe(left);
});

test("a step that has ended pays once, if its call is paused before the release", async () => {
  const { world, spent, pause, resume } = await open(true);
  await world.call("a", {});
  await world.attempt("a", ORDERED, stepPermit(1, "m", 10));
  await world.attempt("a", STARTED, run(2), runResult(2), suspend(2));

  for (let pauses = 0; pauses < 2; pauses++) {
    await pause(true);
    await resume();
  }
  const release = { kind: "release", permit: `${local("a")}.1`, used: [] } as const;
  await world.attempt("a", permitCall(release, 3, false), output(), END);

  expect([await spent(), await world.leftRows()]).toEqual([10, []]);
});

const CUT_OFF = { kind: "pause", cause: undefined, isAskedFor: true } as const;

test.each([
  ["has not begun", true, [suspend(9)], 0, 10],
  ["has begun", true, [run(2), suspend(2)], 10, 20],
  ["may have begun unseen", true, [CUT_OFF], 10, 20],
  ["has not begun, in format 7,", undefined, [suspend(9)], 10, 20],
] as const)("the permit of a step that %s at a pause", async (_, refunds, last, paused, ended) => {
  const { world, spent, resume } = await open(refunds);
  await world.call("a", {});
  await world.attempt("a", ORDERED, stepPermit(1, "m", 10));
  await world.apply({ kind: "pause-invocation", ...OF_CALL, afterStep: true });

  await world.attempt("a", STARTED, ...last);
  expect(await spent()).toBe(paused);
  await resume();
  const release = { kind: "release", permit: `${local("a")}.1`, used: [] } as const;
  await world.attempt("a", STARTED, ...(last.length > 1 ? [] : [run(2)]), runResult(2));
  await world.attempt("a", permitCall(release, 3, false), output(), END);

  expect([await spent(), await world.leftRows()]).toEqual([ended, []]);
});

test.each([
  [true, "paused"],
  [undefined, "inboxed"],
] as const)(
  "with the feature %s, a pause leaves a woken call in a queue %s",
  async (on, status) => {
    const rules = [limitRule("m", { concurrency: 1 })];
    const { world, resume } = await open();
    await world.setRules(rules, { isolatesFailures: true, refundsPauses: on });
    await world.call("a", { limit: "m" });
    await world.attempt("a", PIN, suspend(9));
    await world.call("b", { limit: "m" });
    await world.call("unstarted", { limit: "m" });
    await resume();

    for (const name of ["a", "unstarted"])
      await world.apply({ kind: "pause-invocation", ...OF_CALL, invocationId: local(name) });

    const statuses = await Promise.all(
      ["a", "unstarted"].map((it) => world.calls.status(local(it))),
    );
    expect(statuses).toEqual([status, "inboxed"]);
    await resume();
    await world.attempt("b", output(), END);
    for (let left = 2; left > 0; left--)
      await world.attempt(`${world.started.at(-1)}`, output(), END);
    expect(await world.leftRows()).toEqual([]);
  },
);

test.each([
  ["at its first try", [], 3],
  ["at a retry", [failed(), ASK], 13],
])("a step that has ended %s pays no more for a pause in a queue", async (_, between, total) => {
  const { world, spent, resume } = await open();
  const rules = [...RULES, limitRule("slot", { concurrency: 1 })];
  await world.setRules(rules, { isolatesFailures: true, refundsPauses: true });
  await world.call("a", { limit: "slot" });
  await world.attempt("a", ORDERED, stepPermit(1, "m", 10));
  for (const event of [STARTED, run(2), ...between]) await world.attempt("a", event);
  await world.call("b", { limit: "slot" });
  await world.attempt("a", STARTED, runResult(2), suspend(9));
  await resume();

  await world.apply({ kind: "pause-invocation", ...OF_CALL, afterStep: true });
  await resume();
  await world.attempt("b", output(), END);
  const release = { kind: "release", permit: `${local("a")}.1`, used: tokens(3) } as const;
  await world.attempt("a", STARTED, permitCall(release, 3, false), output(), END);

  expect([await spent(), await world.leftRows()]).toEqual([total, []]);
});

test.each([
  ["has suspended", [suspend(9)], 0],
  ["may run", [], 10],
])("a paused cluster holds a call that %s before its step", async (_, last, left) => {
  const { world, spent } = await open(true);
  await world.call("a", {});
  await world.attempt("a", ORDERED, stepPermit(1, "m", 10));
  await world.attempt("a", STARTED, ...last);

  await world.setRules(RULES, { isolatesFailures: true, refundsPauses: true, released: ["Free"] });
  await world.apply({ kind: "review-claims", reviewed: [], held: [local("a")], neverStarted: [] });

  expect(await spent()).toBe(left);
});

test.each([
  ["moves", true, undefined, "dp_other"],
  ["stays in format 7", undefined, undefined, DEPLOYMENT],
  ["takes no result", true, { index: 1, result: { kind: "void" } }, DEPLOYMENT],
] as const)("a woken call in a queue %s", async (_, refundsPauses, given, deploymentId) => {
  const { world, resume } = await open();
  const rules = [limitRule("m", { concurrency: 1 })];
  await world.setRules(rules, { isolatesFailures: true, refundsPauses });
  for (const name of ["a", "b"]) await world.call(name, { limit: "m" });
  await world.attempt("a", PIN, suspend(9));
  await resume();

  const versions = { minProtocolVersion: 5, maxProtocolVersion: 7 };
  const pinChange = { kind: "move", deploymentId: "dp_other", lenient: false, ...versions };
  await world.apply(stub({ kind: "resume-invocation", ...OF_CALL, pinChange, given }));

  const status = await world.calls.invocation(local("a"));
  expect(status).toMatchObject({ kind: "inboxed", resumed: { pin: { deploymentId } } });
});

test.each([
  ["no limit", {}],
  ["a limit", { limit: "slot" }],
  ["a cost", { limit: "slot", cost: tokens(1) }],
])("a held call with %s, whose refund another has spent, waits for the budget", async (_, flow) => {
  const { world, spent, resume } = await open(true);
  const rules = [...RULES, limitRule("slot", { concurrency: 5 })];
  const on = { isolatesFailures: true, refundsPauses: true };
  await world.setRules(rules, on);
  await world.call("a", flow);
  await world.attempt("a", ORDERED, stepPermit(1, "m", 100));
  await world.attempt("a", STARTED, suspend(9));
  await world.setRules(rules, { ...on, released: ["Free"] });
  await world.apply({ kind: "review-claims", reviewed: [], held: [local("a")], neverStarted: [] });
  await world.setRules(rules, on);
  await world.call("b", {});
  await world.attempt("b", ORDERED, stepPermit(1, "m", 100));

  await resume();

  expect([await spent(), await world.calls.status(local("a"))]).toEqual([100, "inboxed"]);
});

test("a budget that refuses lets a call run that was admitted before a hold", async () => {
  const { world } = await open(true);
  const rules = [limitRule("m", { budgets: daily(100), refusesWhenSpent: true })];
  const on = { isolatesFailures: true, refundsPauses: true };
  const [flow, held] = [{ limit: "m", cost: tokens(100) }, [local("a")]];
  await world.setRules(rules, on);
  await world.call("a", flow);
  await world.setRules(rules, { ...on, released: ["Free"] });
  await world.apply({ kind: "review-claims", reviewed: [], held, neverStarted: held });
  await world.setRules(rules, on);
  await world.call("b", flow);
  await world.attempt("b", STARTED);

  await world.attempt("a", ASK);

  expect(await world.calls.status(local("a"))).toBe("invoked");
  expect(world.effects.filter(({ kind }) => kind === "limits-granted")).toHaveLength(1);
});

test("a held call whose step may have begun passes the budget that it has spent", async () => {
  const { world, spent } = await open(true);
  const on = { isolatesFailures: true, refundsPauses: true };
  await world.call("a", {});
  await world.attempt("a", ORDERED, stepPermit(1, "m", 100));
  await world.attempt("a", STARTED);
  await world.setRules(RULES, { ...on, released: ["Free"] });
  await world.apply({ kind: "review-claims", reviewed: [], held: [local("a")], neverStarted: [] });
  await world.setRules(RULES, on);

  await world.attempt("a", ASK);

  expect(await spent()).toBe(200);
});
