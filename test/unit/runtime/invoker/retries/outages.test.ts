// Method: an invoker with a hand-driven clock, which keeps all retries in memory, as it does before
// the format stores them. `simulation/retry-table.test.ts` has the same outages with a store.
import { expect, test } from "vitest";
import { StoreFailure } from "#engine";
import { Outages } from "#runtime/invoker/retries/outages";
import { DEFAULT_RETRY_POLICY } from "#runtime/invoker/retries/retry-policy";
import { DEPLOYMENT, type FakeStream, OBJECT, OTHER_DEPLOYMENT } from "../fake-node.ts";
import { kindsOf, startOf } from "../observations.ts";
import { answer, Outage } from "../outage.ts";

const pausedIn = ({ node }: Outage) => kindsOf(node.events).filter((it) => it === "pause").length;
const refuse = (stream: FakeStream) => stream.fail("CONNECT_FAILED");
const statusOf =
  (status: number, headers = {}) =>
  (stream: FakeStream) => {
    stream.head(status, headers);
    stream.end();
  };

type Seen = ["down" | "call" | "probe" | "removed", atMs: number, sentAtMs?: number];

test.each<[Seen[], downForMs: number | undefined, responseMs: number, contactMs: number]>([
  [[], undefined, Infinity, Infinity],
  [
    [
      ["down", 0],
      ["down", 14_999],
    ],
    20_000,
    Infinity,
    Infinity,
  ],
  [
    [
      ["down", 0],
      ["down", 15_000],
    ],
    5_000,
    Infinity,
    Infinity,
  ],
  [[["down", 5_000]], undefined, Infinity, Infinity],
  [
    [
      ["down", 9_000],
      ["call", 9_500, 8_999],
    ],
    11_000,
    Infinity,
    Infinity,
  ],
  [
    [
      ["down", 9_000],
      ["probe", 9_500, 9_000],
      ["probe", 12_000],
    ],
    undefined,
    11_000,
    8_000,
  ],
  [
    [
      ["call", 3_000],
      ["call", 4_000, 1_000],
    ],
    undefined,
    17_000,
    17_000,
  ],
  [
    [
      ["down", 9_000],
      ["removed", 9_000],
    ],
    undefined,
    Infinity,
    Infinity,
  ],
])("at 20 s, after %j, a deployment has been down for %s ms", (seen, ...expected) => {
  let nowMs = 0;
  const outages = new Outages({ nowMs: () => 0, monotonicMs: () => nowMs }, () => false);
  for (const [what, atMs, sentAtMs = atMs] of seen) {
    nowMs = atMs;
    outages.retain(() => what !== "removed");
    if (what === "down") outages.noteDown(DEPLOYMENT);
    else if (what !== "removed") outages.noteUp(DEPLOYMENT, sentAtMs, what);
  }

  nowMs = 20_000;

  expect(Object.values(outages.stateOf(DEPLOYMENT))).toEqual(expected);
});

test("a hundred calls make their retries, and the others show their last attempt's time", () => {
  const outage = Outage.large(600);
  const { node, ids } = outage;

  expect(outage.stayDown(3_000)).toBe(300);
  for (const status of ids.slice(100).map((id) => node.invoker.status(id)))
    expect(status).toMatchObject({
      phase: "backing-off",
      lastFailure: { documentedCode: "RT0010" },
    });
  const waits = ids.map((id) => (node.invoker.status(id)?.nextRetryAtMs ?? 0) - node.nowMs);
  expect(new Set(waits)).toEqual(new Set([950, 6_000]));
});

test("each is paused at the time of its policy, by an attempt of its own", () => {
  const outage = Outage.large(200, 5);

  outage.stayDown(2_950);
  expect(pausedIn(outage)).toBe(0);
  expect(outage.stayDown(500)).toBe(200);
  expect([pausedIn(outage), outage.node.invoker.nextDeadlineMs()]).toEqual([200, undefined]);
});

test("a process that has stood still for hours charges no skipped attempt", () => {
  const outage = Outage.large(300, 10);

  outage.node.nowMs += 7_200_000;
  outage.stayDown(3_000);

  expect(pausedIn(outage)).toBe(0);
});

test("all start as fast as the deployment answers, each once", () => {
  const outage = Outage.large(550);

  outage.comeBack();

  const batches: number[] = [];
  for (let streams = outage.take(); streams.length > 0; streams = outage.take()) {
    batches.push(streams.length);
    for (const stream of streams) answer(stream);
    outage.node.pass(0);
  }
  // The successes of the first batch widen the window. A hundred keep the delay of their policy.
  expect([batches, outage.node.invoker.statistics().invocations]).toEqual([[128, 322], 100]);
});

test("a slow deployment does not hold up the recovery of another", () => {
  const outage = Outage.large(300);
  const { node } = outage;
  node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
  node.schema.latest = OTHER_DEPLOYMENT;
  for (let count = 0; count < 300; count++) node.invoke();
  outage.stayDown(1_050);
  outage.comeBack();
  expect(outage.take()).toHaveLength(128);

  node.schema.latest = DEPLOYMENT;
  outage.comeBack();

  expect(outage.take()).toHaveLength(128);
});

test("an early attempt that is refused changes no count and no time, and the next waits a second", () => {
  const outage = Outage.large(200, 4);
  const times = () => outage.ids.map((id) => outage.node.invoker.status(id)?.nextRetryAtMs);
  const before = times();

  outage.comeBack();

  expect([outage.stayDown(50), times()]).toEqual([100, before]);
  outage.comeBack();
  expect(outage.stayDown(850)).toBe(0);
  outage.stayDown(100);
  outage.comeBack();
  expect(startOf(outage.node).retryCountSinceLastStoredEntry).toBe(2);
});

test("a retry that an operator asks for is made", () => {
  const outage = Outage.large(200);

  for (const id of outage.ids) outage.node.invoker.retryNow(id);

  expect(outage.take()).toHaveLength(200);
});

test("an attempt that is repeated is not among the retries that a step counts", () => {
  const outage = new Outage(0, 1);

  outage.node.invoker.repeatAttempt(outage.node.invoke());
  outage.stayDown(1);

  expect(startOf(outage.node).retryCountSinceLastStoredEntry).toBe(0);
  expect([outage.stayDown(1), pausedIn(outage)]).toEqual([1, 1]);
});

test.each([
  [502, {}, true, 100],
  [503, {}, true, 100],
  [504, {}, true, 100],
  [503, {}, false, 300],
  [429, {}, true, 300],
  [501, {}, true, 300],
  [505, {}, true, 300],
  [503, { "retry-after": "1" }, true, 300],
])(
  "after status %i with %j, and failed probes: %s, %i of 300 retry",
  (status, headers, failsProbes, count) => {
    const outage = Object.assign(new Outage(0), { fail: statusOf(status, headers), failsProbes });
    for (let sent = 0; sent < 300; sent++) outage.node.invoke();
    outage.stayDown(1_500);

    expect(outage.stayDown(2_000)).toBe(2 * count);
  },
);

test("a call makes every retry while those of another service skip theirs", () => {
  const outage = Outage.large(150);
  const id = outage.node.invoke(OBJECT);

  outage.stayDown(3_100);

  expect(outage.node.invoker.status(id)?.retryCount).toBe(4);
});

test("early attempts through a proxy stay within the attempts of their policy", () => {
  const outage = Outage.large(200, 12);
  const { node } = outage;
  outage.fail = statusOf(502);
  const id = node.invoke();
  outage.stayDown(1_100);

  for (let count = 0; count < 20; count++) {
    node.invoker.retryNow(id);
    outage.stayDown(1);
  }

  expect(node.reports.filter((report) => report.id === id)).toHaveLength(12);
});

test("a second outage does not charge the attempts that a call has skipped in the first", () => {
  const outage = Outage.large(300, 5);
  outage.comeBack();
  outage.node.pass(10_000);

  outage.stayDown(10);

  expect(pausedIn(outage)).toBe(0);
});

test.each([
  ["refused connections", refuse, {}, 3],
  ["a proxy's 502", statusOf(502), {}, 3],
  ["a policy that sets no delay", refuse, { maxAttempts: 8 }, 3],
  ["the policy's first interval", refuse, { initialIntervalMs: 501 }, 0],
  ["the policy's factor", refuse, { factor: 3 }, 0],
  ["the policy's longest interval", refuse, { maxIntervalMs: 30_000 }, 0],
  ["Retry-After", statusOf(503, { "retry-after": "30" }), {}, 0],
  ["errors of the deployment", statusOf(500), {}, 0],
])("only default delays of an outage end with it: %s", (_, fail, policy, count) => {
  const outage = Object.assign(new Outage(0), { fail });
  const { node } = outage;
  const retryPolicy = { ...DEFAULT_RETRY_POLICY, ...policy };
  node.schema.options = { ...node.schema.options, retryPolicy };
  for (let sent = 0; sent < 3; sent++) node.invoke();
  outage.stayDown(8_000);

  outage.comeBack();

  expect(outage.take()).toHaveLength(count);
});

test.each([
  [new StoreFailure("Input/output error"), 0],
  [new Error("a defect"), 1],
])("under a policy of one attempt, a start that fails with %s pauses %i", (error, count) => {
  const outage = new Outage(0, 1);
  outage.node.readInput = () => {
    throw error;
  };

  outage.node.invoke(OBJECT);

  expect([outage.node.reports.length, pausedIn(outage)]).toEqual([1, count]);
});
