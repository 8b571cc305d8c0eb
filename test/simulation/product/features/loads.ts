/** Patterns of load that random calls seldom make. Each has limits of its own. */
import type { LimitUsage } from "#core/api-types/limit-usage";
import type { ClusterOverview } from "#core/api-types/server";
import { expectSuccess, startJob } from "../client.ts";
import type { Feature } from "../feature.ts";
import { countingStarts } from "../handler.ts";
import { type Call, type Job, jobOf, underLimit } from "../job.ts";
import { RECOVERY_MS, type Run } from "../run.ts";

const WEIGHTS = { a: 2, b: 3, c: 4 };
/** Longer than the first lease of a slot, and shorter than the third. */
const CROWD_MS = 8_000;
const BACKLOG = { calls: 12, slots: 2 };
const STALLED_MS = 330_000;

export const LOAD_FEATURES: readonly Feature[] = [
  {
    name: "fairness",
    oneIn: 12,
    prepare(plan) {
      plan.declare(underLimit("fair", jobOf("")));
      plan.addRule("fair", { concurrency: 2, rates: ["60/1s"] });
      for (const [key, weight] of Object.entries(WEIGHTS)) plan.addRule(`fair/${key}`, { weight });
    },
    handlers: (run) => ({ "Jobs/run_fair": countingStarts(run) }),
    setUp: queueTurns,
    traffic: takeTurns,
  },
  {
    name: "two full limits",
    oneIn: 4,
    prepare(plan) {
      plan.declare(underLimit("crowded", jobOf("")));
      for (const pattern of ["busy", "crowded"]) plan.addRule(pattern, { concurrency: 1 });
    },
    probe: passCrowds,
  },
  {
    name: "backlog",
    oneIn: 4,
    prepare(plan) {
      plan.declare(underLimit("shared", jobOf("")));
      plan.addRule("shared", { concurrency: 1 });
      plan.addRule("bulk", { concurrency: BACKLOG.slots });
      plan.addRule("slow", { rates: ["1/1s"] });
    },
    probe: workOffBacklog,
  },
  {
    name: "waiting holders",
    oneIn: 4,
    needs: ["children"],
    prepare: (plan) => plan.addRule("database", { concurrency: 2 }),
    probe: awaitOtherService,
  },
  {
    name: "deadlock",
    oneIn: 12,
    needs: ["permits"],
    prepare(plan) {
      for (const pattern of ["left", "right"]) plan.addRule(pattern, { concurrency: 1 });
      plan.addHandler("Locks", "take");
    },
    handlers: () => ({
      "Locks/take": async (attempt, limits) => {
        for (const limit of limits as string[]) {
          const target = { service: "stet.limits", handler: "acquire" };
          await attempt.value(await attempt.call(target, { limit }));
          await attempt.value(await attempt.sleep(1_000));
        }
      },
    }),
    probe: reportDeadlock,
  },
];

function startAll(run: Run, jobs: readonly Job[]): Promise<Call[]> {
  return Promise.all(jobs.map((job) => startJob(run, job)));
}

function awaitSuccesses(run: Run, calls: readonly Call[], what: string): Promise<void> {
  return run.until(() => calls.every(({ outcome }) => outcome?.status === 200), what, RECOVERY_MS);
}

/** Three tenants and a lower priority all have a backlog when their limit opens. */
async function queueTurns(run: Run): Promise<void> {
  // Long queues measure shares more exactly, and take too long beside the calls of `thaws`.
  const each = !run.plan.has("thaws") && run.random.oneIn(8) ? 32 : 6;
  const jobsOf = (tenant: string, length: number, more = {}) =>
    Array.from({ length }, (_, i) =>
      underLimit("fair", jobOf(`turn-${tenant}${i}`, { tenant, ...more })),
    );
  await run.putRules([["fair", { rates: ["1/1h"] }]]);
  // All at once would not fit into a log whose bound `sizes` has lowered.
  for (const [tenant, weight] of Object.entries(WEIGHTS))
    await startAll(run, jobsOf(tenant, weight * each));
  await startAll(run, jobsOf("low", each + 4, { priority: 4 }));
  await run.pause(1_000);
}

async function takeTurns(run: Run): Promise<void> {
  const { ledger } = run;
  const each = [...run.calls.keys()].filter((name) => name.startsWith("turn-a")).length / WEIGHTS.a;
  const turns = () => ledger.under("fair").filter(({ isFirst }) => isFirst);
  // In so many turns, no tenant runs out of calls.
  const [before, contested] = [turns().length, Math.floor(8.5 * each)];
  await run.putRules([["fair", run.plan.rules.get("fair") ?? {}]]);
  while (turns().length < before + contested) await run.pause(500);
  const paths = turns()
    .map(({ path }) => path)
    .slice(before, before + contested);
  const countOf = (tenant: string) => paths.filter((path) => path === `fair/${tenant}`).length;
  const dues = Object.entries(WEIGHTS).map(([tenant, weight]) => {
    return [tenant, ((contested - countOf("low")) * weight) / 9] as const;
  });
  for (const [tenant, due] of [...dues, ["low", contested / 11] as const]) {
    if (Math.abs(countOf(tenant) - due) <= Math.max(0.05 * due, 3)) continue;
    throw new Error(`fair/${tenant} had ${countOf(tenant)} of ${contested} turns, and not ${due}`);
  }
}

/** Others keep a scope and a limit full, never freeing both at once. A call gets both. */
async function passCrowds(run: Run): Promise<void> {
  const inScope = { tenant: "busy", isScoped: true };
  let isOver = false;
  const keepFull = async (name: string, make: (name: string) => Job, delayMs: number) => {
    await run.pause(delayMs);
    // The second call comes halfway through the first, so one always waits.
    for (let i = 0; !isOver; await run.pause(i++ === 0 ? CROWD_MS / 2 : CROWD_MS)) {
      await startJob(run, { ...make(`${name}${i}`), takesMs: CROWD_MS });
    }
  };
  run.begin(keepFull("busy", (name) => jobOf(name, inScope), 0));
  run.begin(keepFull("crowd", (name) => underLimit("crowded", jobOf(name)), CROWD_MS / 2));
  await run.settle(run.pause(CROWD_MS * 0.6));
  const both = await run.settle(startJob(run, underLimit("crowded", jobOf("both", inScope))));
  await awaitSuccesses(run, [both], "a call starts that needs two limits that others keep full");
  isOver = true;
}

/** A scope's backlog stays in its own queue and in order, and leaves a shared limit to others. */
async function workOffBacklog(run: Run): Promise<void> {
  const shared = (name: string, more: Partial<Job>) => underLimit("shared", jobOf(name, more));
  const slow = [0, 1, 2, 3, 4].map((i) => shared(`slow${i}`, { tenant: "slow", isScoped: true }));
  const waiting = await run.settle(startAll(run, slow));
  const { job } = await expectSuccess(run, shared("passer", {}), "a call passes a slow scope");
  if (waiting.filter(({ attempts }) => attempts > 0).length > 2) {
    throw new Error(`${job.name} has waited for calls that wait for the rate of their scope`);
  }
  await awaitSuccesses(run, waiting, "a slow scope works its calls off");

  const blocker = await run.settle(startJob(run, shared("blocker", { takesMs: 8_000 })));
  await run.until(() => blocker.attempts > 0, "a call takes a free slot");
  const backlog: Call[] = [];
  for (let i = 0; i < BACKLOG.calls; i++) {
    const bulk = shared(`bulk${i}`, { tenant: "bulk", isScoped: true });
    backlog.push(await run.settle(startJob(run, bulk)));
  }
  await run.settle(run.pause(6_000));
  const usage = await run.settle(run.administer<LimitUsage>("GET /stet/limits/usage?rule=shared"));
  const queued = usage.rules[0]?.waiting;
  if (queued !== BACKLOG.slots) {
    throw new Error(`${queued} calls of a scope with ${BACKLOG.slots} slots wait at their limit`);
  }
  await awaitSuccesses(run, backlog, "a backlog is worked off");
  const order = run.ledger.under("bulk").map(({ name }) => Number(name.slice("bulk".length)));
  if (order.some((number, at) => Math.abs(number - at) > BACKLOG.slots)) {
    throw new Error(`A backlog has started in the order ${order}`);
  }
}

/**
 * Handlers that await a service outside their scope keep their slots, as they do on Restate.
 * Those that await a child in their own scope do not.
 */
async function awaitOtherService(run: Run): Promise<void> {
  const parents = Array.from({ length: 5 }, (_, i) => {
    const child = jobOf(`query${i}`, { takesMs: 1_000 });
    const features = new Set(["children"]);
    return jobOf(`holder${i}`, { tenant: "database", isScoped: true, child, features });
  });
  const calls = await run.settle(startAll(run, parents));
  const open = () => calls.filter((it) => it.attempts > 0 && it.finishedAs === undefined).length;
  await run.until(() => open() > 2 || calls.every((it) => it.outcome), "holders end");
  if (open() > 2) throw new Error(`${open()} handlers are under way in a scope with 2 slots`);

  const inScope = { tenant: "database", isScoped: true, features: new Set(["children"]) };
  const nested = [0, 1].map((i) => {
    const child = jobOf(`inner${i}`, { tenant: "database", isScoped: true });
    return jobOf(`outer${i}`, { ...inScope, child, takesMs: 100 });
  });
  const outer = await run.settle(startAll(run, nested));
  await run.until(() => outer.every((it) => it.outcome), "parents give their slots to children");
}

/** Two handlers take two permits in opposite orders. Health says so, and names them. */
async function reportDeadlock(run: Run): Promise<void> {
  const ids: string[] = [];
  for (const json of [
    ["left", "right"],
    ["right", "left"],
  ]) {
    const { text } = await run.settle(
      run.ask("ingress", "POST /restate/send/Locks/take", { json }),
    );
    ids.push(JSON.parse(text).invocationId);
  }
  await run.world.runFor(STALLED_MS);
  const status = await run.settle(run.administer<ClusterOverview>("GET /stet/cluster"));
  const isNamed = status.weaknesses.some((text) => ids.some((id) => text.includes(id)));
  if (!isNamed || !JSON.stringify(status.nodes).includes("LIMIT_STALLED")) {
    throw new Error(
      `In a deadlock of ${ids}, health has only ${JSON.stringify(status.weaknesses)}`,
    );
  }
  for (const id of ids) await run.settle(run.ask("admin", `PATCH /invocations/${id}/kill`));
}
