// Method: seeded random lives of calls under changing rules. Half of them begin in format 5,
// and are upgraded with the first change. Then all are let to end, and a replica
// with no room in its caches, which crashes on the way, applies the same records.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type AttemptEvent, failureOf } from "#core/model/index";
import { assertClaims } from "#fixtures/claim-invariants";
import { LimitPartitions, limitRule, permitCall } from "#fixtures/limit-partitions";
import { CRAMPED, TestPartition } from "#fixtures/partition";
import {
  END,
  local,
  objectTarget,
  output,
  PIN,
  suspend,
  target,
} from "#fixtures/partition-commands";

const NAMES = [..."abcdefgh"];
const PATHS = ["m", "m/a", "m/b", "m/a/x", "n", "s/a"];
const rates = [{ unit: "calls", count: 2, periodMs: 1_000 }];
const budgets = [{ unit: "tokens", count: 10, per: "hour" as const, offsets: [] }];
const RULES = [
  limitRule("*", { concurrency: 2 }),
  limitRule("m", { concurrency: 3, rates, backOffOn: ["429"], maxWaiting: 4, dropsOldest: true }),
  limitRule("m/*", { budgets, maxWaitMs: 3_000 }),
  limitRule("m/a", { concurrency: 1, holdsUntilEnd: true, weight: 3 }),
  limitRule("s", { concurrency: 1, rates }),
  limitRule("*/*/*", { budgets, refusesWhenSpent: true }),
];
const RELATED = {
  relatedCommandName: undefined,
  relatedCommandType: undefined,
  relatedCommandIndex: undefined,
};
const CAUSE = { failure: failureOf(500, "failed"), documentedCode: undefined, ...RELATED };

const steps = fc.array(fc.tuple(fc.nat(21), fc.nat(7), fc.nat(999)), {
  minLength: 30,
  maxLength: 120,
  size: "max",
});

const pick = <T>(items: readonly T[], detail: number): T => items[detail % items.length] as T;

async function eventsOf(
  world: LimitPartitions,
  name: string,
  what: number,
  detail: number,
): Promise<AttemptEvent[]> {
  const claims = await world.calls.read((state) => state.limits.claims.get(local(name)));
  const ask = { kind: "ask-limits", number: detail } as const;
  // The invoker makes no attempt between a failure and its grant.
  if (claims?.owesStart === true) return [ask];
  const number = 2 * (await world.calls.entries(local(name))).length;
  const cost = [["tokens", detail % 7]] as const;
  const permit = claims?.permits[0]?.name ?? "none";
  const limits = {
    freesSlots: detail % 2 === 0,
    neverStarted: detail % 5 === 0,
    word: pick(["429", "", undefined, undefined], detail >> 2),
    concerns: pick([undefined, "handler", "none", "steps", permit], detail >> 4),
  };
  const options = { maxWaitMs: detail % 4 === 0 ? 5_000 : undefined, freesOnBackOff: detail < 500 };
  const acquire = permitCall(
    { kind: "acquire", limit: pick(PATHS, detail), cost, priority: undefined, ...options },
    number,
  );
  return pick<AttemptEvent[]>(
    [
      [output(), END],
      [{ kind: "started", upTo: 2 ** 40 }],
      [{ kind: "fail-attempt", cause: CAUSE, limits }],
      [ask],
      [{ ...PIN, ...(detail % 3 > 0 && { libraryOrder: "2" }) }, acquire],
      [acquire, suspend(number)],
      [permitCall({ kind: "release", permit, used: cost }, number, detail % 2 === 0)],
      [suspend(number)],
    ],
    what,
  );
}

function operate(
  world: LimitPartitions,
  name: string,
  what: "kill" | "cancel" | "pause" | "resume",
) {
  const operation = { invocationId: local(name), requestId: undefined };
  return world.apply(
    what === "resume"
      ? { kind: "resume-invocation", ...operation, pinChange: { kind: "keep" } }
      : { kind: `${what}-invocation`, ...operation },
  );
}

async function play(
  world: LimitPartitions,
  [what, slot, detail]: [number, number, number],
): Promise<void> {
  const name = pick(NAMES, slot);
  if (what < 5) {
    const scope =
      world.home === world.calls ? pick(["s", "s", "n", undefined, undefined], detail) : undefined;
    const flow = {
      limit: pick([...PATHS, undefined], detail),
      cost: [["tokens", detail % 12]] as const,
      priority: 1 + (detail % 5),
    };
    const callee = { ...(slot < 2 ? objectTarget() : target()), scope };
    const retention = { completionMs: 0, journalMs: 0 };
    await world.call(name, flow, { target: callee, retention, mode: what === 0 ? "send" : "call" });
  } else if (what < 14) {
    if ((await world.calls.status(local(name))) !== "invoked") return;
    await world.attempt(name, ...(await eventsOf(world, name, what, detail)));
  } else if (what < 16) {
    await operate(
      world,
      name,
      pick(["kill", "cancel", "pause", "resume", "resume"] as const, detail),
    );
  } else if (what === 16) {
    world.isFormat5 = false;
    const rules = RULES.filter((_, at) => ((detail >> at) & 1) === 1 || detail % 3 === 0);
    await world.setRules(rules, {
      isolatesFailures: detail % 5 > 0,
      refundsPauses: detail % 5 > 1,
    });
  } else if (what > 19) {
    if (world.isFormat5) return;
    const amount = slot < 4 ? undefined : { unit: "tokens", count: 1 + (detail % 7) };
    if (what === 20) await world.changeLevel("m", { kind: "open" });
    else await world.changeLevel(pick(PATHS, detail), { kind: "give-back", amount });
  } else {
    world.isCutOff = what === 17 && detail % 2 === 0;
    await world.pass(3 * detail);
  }
}

/** Lets every handler finish that can; returns the names of the calls that are left. */
async function drain(world: LimitPartitions): Promise<string[]> {
  world.isCutOff = false;
  let left = NAMES;
  for (let round = 0; round < 60 && left.length > 0; round++) {
    await world.pass(3_600_000);
    const live: string[] = [];
    for (const name of left) {
      const status = await world.calls.status(local(name));
      if (status === "invoked") await world.attempt(name, ...(await eventsOf(world, name, 0, 0)));
      if (status === "suspended" || status === "paused") await operate(world, name, "resume");
      if (status !== "free") live.push(name);
    }
    left = live;
  }
  return left;
}

async function digestOfReplica(original: TestPartition): Promise<string> {
  const isLocal = original.store.isLocal.bind(original.store);
  let replica = await TestPartition.open(CRAMPED, undefined, isLocal);
  for (const { record, index, epoch } of original.records) {
    await replica.applyAt(record, index, epoch);
    if (index % 3 === 0) await replica.flush();
    if (index % 21 === 0) replica = await TestPartition.open(CRAMPED, replica.engine, isLocal);
  }
  return replica.digest();
}

test("every call ends, nothing is left, and replicas agree", async () => {
  const worlds = fc.record({ isApart: fc.boolean(), isFormat5: fc.boolean() });
  const property = fc.asyncProperty(steps, worlds, async (all, options) => {
    const world = await LimitPartitions.open(RULES, options);
    await world.setRules(RULES, { isolatesFailures: true, refundsPauses: true });
    for (const step of all) {
      await play(world, step);
      await assertClaims(world.calls);
    }
    expect(await digestOfReplica(world.home)).toBe(await world.home.digest());
    expect(await drain(world)).toEqual([]);
    expect(await world.leftRows()).toEqual([]);
    for (const path of [...PATHS, "s"]) {
      const meter = await world.home.read((state) => state.limits.meters.get(path));
      expect(meter?.pending ?? []).toEqual([]);
    }
  });
  await fc.assert(property, {
    seed: 39,
    endOnFailure: true,
    numRuns: Number(process.env["RUNS"] ?? 60),
  });
});
