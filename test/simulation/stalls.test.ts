// Method: whole nodes under virtual time. Each case has a level or a group of its own, and all
// stand in one cluster, whose leaders change shortly before five minutes are over.
import { beforeAll, expect, test } from "vitest";
import type { StartPageOutlook } from "#core/api-types/overview";
import type { InvocationId } from "#core/model/index";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import type { Handler } from "./nodes/sim-attempt.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 1_440 * MINUTE_MS;

/** A handler takes the permits in their order, and then does one thing. */
interface Job {
  readonly limit?: string;
  readonly permits?: readonly string[];
  readonly does?: "work" | "sleep" | "poll" | "await" | "fail" | "time out";
  readonly child?: Job;
}

const run: Handler = async (attempt, input) => {
  const { permits = [], does, child } = input as Job;
  for (const limit of permits) {
    const acquire = { service: "stet.limits", handler: "acquire" };
    await attempt.value(await attempt.call(acquire, { limit }));
    await attempt.value(await attempt.sleep(3_000));
  }
  if (child !== undefined) {
    const result = await attempt.call({ service: "Jobs", handler: "limited" }, child);
    await attempt.await(result, ...(does === "time out" ? [await attempt.sleep(DAY_MS)] : []));
  }
  if (does === "work") await attempt.run("work", () => attempt.deployment.pause(DAY_MS));
  if (does === "sleep") await attempt.value(await attempt.sleep(DAY_MS));
  while (does === "poll") await attempt.value(await attempt.sleep(MINUTE_MS));
  if (does === "await") await attempt.value(attempt.awakeable().awaited);
  if (does === "fail") attempt.fail();
};

/** Awaits a call of another key, while the newest call of that group needs its own key. */
const hold: Handler = async (attempt) => {
  const synced = await attempt.call({ service: "Docs", key: "other", handler: "sync" }, {});
  await attempt.send({ service: "Docs", key: attempt.key, handler: "sync" }, {}, 100);
  await attempt.value(synced);
};
const DOCS = {
  name: "Docs",
  ty: "VIRTUAL_OBJECT",
  handlers: [
    { name: "hold", ty: "EXCLUSIVE" },
    {
      name: "sync",
      ty: "EXCLUSIVE",
      metadata: { "stet.debounce": "quiet=1s", "stet.group": "all" },
    },
  ],
};

const METADATA = {
  free: {},
  limited: { "stet.limit": "{$.limit}" },
  single: { "stet.singleton": "join", "stet.group": "{$.limit}" },
  later: { "stet.debounce": "quiet=1h" },
};
const SERVICE = {
  name: "Jobs",
  ty: "SERVICE",
  handlers: Object.entries(METADATA).map(([name, metadata]) => ({ name, metadata })),
  inactivityTimeout: DAY_MS,
  retryPolicyInitialInterval: 1_000,
  retryPolicyMaxInterval: 20_000,
  retryPolicyMaxAttempts: 10_000,
};

type Call = readonly [handler: keyof typeof METADATA, job: Job];
interface Case {
  readonly rule?: object;
  /** The first is the holder, and the last waits. `limit` is the name of the case by default. */
  readonly calls: readonly Call[];
  readonly isPaused?: boolean;
  /** What Stet says of the holder; undefined if this is no stall. */
  readonly says?: RegExp;
}

const KEPT = { concurrency: 1, hold: "until-end" };
const kept = (job: Job, says?: RegExp): Case => ({
  rule: KEPT,
  calls: [
    ["limited", job],
    ["limited", {}],
  ],
  ...(says && { says }),
});
const permit = (name: string, job: Job, says?: RegExp): Case => ({
  calls: [
    ["free", { permits: [name], ...job }],
    ["limited", {}],
  ],
  ...(says && { says }),
});
const single = (job: Job, says?: RegExp): Case => ({
  calls: [
    ["single", job],
    ["single", {}],
  ],
  ...(says && { says }),
});
const twice: readonly Call[] = [
  ["limited", {}],
  ["limited", {}],
];

const CASES: Readonly<Record<string, Case>> = {
  works: kept({ does: "work" }),
  sleeps: kept({ does: "sleep" }),
  "child-works": kept({ child: { limit: "none", does: "work" } }),
  "child-lacks-budget": kept({ child: { limit: "spent" } }),
  "child-behind-work": kept({ child: { limit: "works" } }),
  "permit-polls": permit("permit-polls", { does: "poll" }),
  "singleton-works": single({ does: "work" }),
  spent: { rule: { budgets: ["1/1mo"] }, calls: twice },
  slow: { rule: { rates: ["1/1d"] }, calls: twice },
  debounce: { calls: twice.map(([, job]) => ["later", job]) },
  awaits: kept({ does: "await" }, /waits for an awakeable/),
  fails: kept({ does: "fail" }, /keeps failing/),
  paused: { ...kept({ does: "sleep" }, /is paused/), isPaused: true },
  own: kept({ child: { limit: "own" } }, /the call inv_\w+, which waits for the limit own/),
  timeout: kept({ child: { limit: "timeout" }, does: "time out" }, /for the limit timeout/),
  impatient: { ...kept({ does: "await" }, /an awakeable/), rule: { ...KEPT, max_wait: "3m" } },
  "permit-sleeps": permit("permit-sleeps", { does: "sleep" }, /sleeps until/),
  "permit-spent": permit("permit-spent", { child: { limit: "spent" } }, /for the limit spent/),
  left: permit("left", { permits: ["left", "right"] }, /waits for a permit of right/),
  right: permit("right", { permits: ["right", "left"] }, /waits for a permit of left/),
  "singleton-paused": { ...single({ does: "sleep" }, /is paused/), isPaused: true },
};

let bank: BackedUpBank;
const holders = new Map<string, InvocationId>();
let early: readonly string[];
let stalls: NonNullable<StartPageOutlook["stalls"]>;

const conditions = (code: string) =>
  bank.cluster.servers
    .flatMap((server) => server.run?.conditions.list() ?? [])
    .flatMap((each) => (each.code === code ? each.message : []));
const settle = <T>(promise: Promise<T>) => bank.world.settle(promise, MINUTE_MS);
const readStalls = async () =>
  (await settle(bank.caller().administer<StartPageOutlook>("GET /stet/outlook"))).stalls ?? [];

async function send(handler: string, json: Job, service = "Jobs"): Promise<InvocationId> {
  const path = `/${service}/${handler}/send`;
  const request = { port: "ingress", method: "POST", path, json } as const;
  return (await settle(bank.caller().request(request))).headers.get("x-restate-id") as InvocationId;
}

beforeAll(async () => {
  const handlers = new Map(Object.keys(METADATA).map((name) => [`Jobs/${name}`, run]));
  handlers.set("Docs/hold", hold).set("Docs/sync", run);
  const settings = { partitionCount: 3, nodeCopies: 3, digestIntervalMs: 0 };
  bank = await BackedUpBank.start({
    ...{ seed: 1, machines: 3, handlers, services: [SERVICE, DOCS] },
    settings: { ...settings, concurrentAttemptsMax: 1_000 },
  });
  const cases = Object.entries(CASES);
  const rules = cases.map(([pattern, { rule = { concurrency: 1 } }]) => ({ pattern, ...rule }));
  expect((await bank.manage("PUT", "/stet/rule-sets/test", { rules })).status).toBe(200);
  await bank.world.runFor(1_000);
  await send("own/hold", {}, "Docs");
  for (const turn of [0, 1]) {
    // The budget is spent, and the slot taken, before other cases ask for them.
    for (const [limit, { calls }] of cases.toSorted(
      ([a], [b]) => +/^child/.test(a) - +/^child/.test(b),
    )) {
      const [handler, job] = calls[turn] as Call;
      const id = await send(handler, { limit, ...job });
      if (turn === 0) holders.set(limit, id);
    }
    await bank.world.runFor(10_000);
  }
  for (const [name] of cases.filter(([, { isPaused }]) => isPaused)) {
    await settle(bank.caller().operate(holders.get(name) as InvocationId, "pause"));
  }
  await bank.world.runFor(4 * MINUTE_MS);
  early = conditions("LIMIT_STALLED");
  // The first call that waited there has been refused.
  await send("limited", { limit: "impatient" });
  for (const server of bank.cluster.servers) server.crash();
  await bank.cluster.recover();
  await bank.world.runFor(1.5 * MINUTE_MS);
  stalls = await readStalls();
});

test.for(Object.entries(CASES))(
  "the case %s is a stall only if nothing moves",
  ([name, { says }]) => {
    const holder = holders.get(name);
    const named = stalls.filter(({ held_by }) => held_by === holder).map(({ message }) => message);

    expect(named).toEqual(says === undefined ? [] : [expect.stringMatching(says)]);
  },
);

test("a group over keys whose newest call needs the key of a waiting handler is a stall", () => {
  expect(stalls.filter(({ service }) => service === "Docs").map(({ message }) => message)).toEqual([
    expect.stringMatching(/group of Docs.sync behind .*waits for its key .* waits for the call/),
  ]);
});

test("the condition begins after five minutes, whoever leads, and names the holders", () => {
  expect(early).toEqual([]);
  expect(stalls).toHaveLength(Object.values(CASES).filter(({ says }) => says).length + 1);
  expect(conditions("LIMIT_STALLED").join()).toMatch(/for the limit \S+, held by Jobs\/\w+ inv_/);
});

test("a spent budget is a notice with its time of reset", () => {
  expect(conditions("BUDGET_SPENT")).toEqual([
    expect.stringMatching(/spent resets at \S+-01T00:00/),
  ]);
});

test("the condition ends once the holders are gone", async () => {
  for (const { held_by } of stalls) {
    await settle(bank.caller().operate(held_by as InvocationId, "kill"));
  }
  await bank.world.runFor(20_000);

  expect([await readStalls(), conditions("LIMIT_STALLED")]).toEqual([[], []]);
});
