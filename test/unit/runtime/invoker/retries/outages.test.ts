// Method: an invoker with a hand-driven clock, which keeps all retries in memory, as it does before
// the format stores them. `simulation/retry-table.test.ts` has the same outages with a store.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import type { InvocationId } from "#core/model/index";
import { DEPLOYMENT, type FakeStream, OBJECT, OTHER_DEPLOYMENT, SERVICE } from "../fake-node.ts";
import { kindsOf, startOf } from "../observations.ts";
import { answer, Outage } from "../outage.ts";

const statusIn =
  ({ node }: Outage) =>
  (id: InvocationId) =>
    assertPresent(node.invoker.status(id), "it waits");

test("only probes try to connect, and all show their error and their last attempt's time", () => {
  const outage = Outage.large(600);
  const { node, ids } = outage;

  expect(outage.stayDown(3_000)).toBe(30);
  for (const { phase, nextRetryAtMs = 0, lastFailure } of ids.map(statusIn(outage))) {
    expect([phase, lastFailure?.documentedCode]).toEqual(["backing-off", "RT0010"]);
    expect((nextRetryAtMs - node.nowMs + 4_050) / 9_000).toBeCloseTo(1.12, 1);
  }
});

test("few invocations make all their retries, and keep to their times", () => {
  const outage = new Outage(99);

  expect(outage.stayDown(1_100)).toBe(99);
  outage.comeBack();
  expect(outage.take()).toEqual([]);
});

test("each is paused at the time of its policy, by an attempt of its own", () => {
  const outage = Outage.large(200, 5);
  const paused = () => kindsOf(outage.node.events).filter((kind) => kind === "pause").length;

  outage.stayDown(2_950);
  expect(paused()).toBe(0);
  expect(outage.stayDown(500)).toBeGreaterThanOrEqual(200);
  expect(paused()).toBe(200);
  expect(outage.node.invoker.nextDeadlineMs()).toBeUndefined();
});

test("all start as fast as the deployment answers, each once, and none that has left", () => {
  const outage = Outage.large(500);
  for (const id of outage.ids.slice(0, 50)) outage.node.invoker.abort(id);

  outage.comeBack();

  const batches: number[] = [];
  for (let streams = outage.take(); streams.length > 0; streams = outage.take()) {
    batches.push(streams.length);
    for (const stream of streams) answer(stream);
    outage.node.pass(0);
  }
  // The successes of the first batch widen the window for all others.
  expect(batches).toEqual([128, 322]);
  expect(outage.stayDown(2_000)).toBe(0);
  expect(outage.node.invoker.statistics().invocations).toBe(0);
});

test("a slow deployment does not hold up the recovery of another", () => {
  const outage = Outage.large(200);
  const { node } = outage;
  node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
  node.schema.latest = OTHER_DEPLOYMENT;
  for (let count = 0; count < 300; count++) node.invoke();
  outage.stayDown(1);
  outage.comeBack();
  expect(outage.take()).toHaveLength(128);

  node.schema.latest = DEPLOYMENT;
  outage.comeBack();

  expect(outage.take()).toHaveLength(128);
});

test("an early attempt that fails changes neither the policy nor the time of the retry", () => {
  const outage = Outage.large(200, 3);
  const times = () => outage.ids.map(statusIn(outage)).map((status) => status.nextRetryAtMs);
  const before = times();

  outage.comeBack();

  expect(outage.stayDown(50)).toBe(128);
  expect(times()).toEqual(before);
});

test.each([
  ["an error", (probe: FakeStream) => probe.answer(500), 1],
  ["a head, and works on", (probe: FakeStream) => probe.head(), 300],
  ["nothing, but does not fail", () => undefined, 1_900],
])("once a probe gets %s, the others start", (_, respond, durationMs) => {
  const outage = Outage.large(200);
  while (outage.node.invoker.atWork(false).length === 0) outage.node.pass(1);

  outage.take().forEach(respond);
  outage.node.pass(durationMs);

  expect(outage.take().length).toBeGreaterThan(100);
});

test("probes take turns, so a call that always fails hides no recovery", () => {
  const outage = Outage.large(600);
  outage.node.reports.length = 0;

  outage.node.pass(1_000);
  for (const stream of outage.take()) outage.fail(stream);

  expect(new Set(outage.node.reports.map(({ id }) => id)).size).toBe(10);
});

test("an early attempt that fails is not among the retries that a step counts", () => {
  const outage = Outage.large(200);
  outage.comeBack();
  outage.stayDown(100);

  outage.comeBack();

  expect(startOf(outage.node).retryCountSinceLastStoredEntry).toBe(1);
});

test("an answer on a connection from before the outage starts none", () => {
  const outage = Outage.large(200);
  outage.node.invoke();
  const [old] = outage.take();
  outage.stayDown(1_100);

  answer(old as FakeStream);
  outage.node.pass(0);

  expect(outage.take()).toEqual([]);
});

test("after a registration, a probe that succeeds elsewhere starts the others", () => {
  const outage = Outage.large(200);
  const { node } = outage;
  node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
  node.schema.latest = OTHER_DEPLOYMENT;

  node.pass(300);
  outage.take().forEach(answer);
  node.pass(0);

  expect(outage.take().length).toBeGreaterThan(100);
});

test("the failing probes of pinned calls do not stop the others' way to a newer deployment", () => {
  const outage = new Outage(0);
  const { node } = outage;
  const pinned = { pinnedDeploymentId: DEPLOYMENT, pinnedProtocolVersion: 6 };
  const old = Array.from({ length: 50 }, () => node.invoke(SERVICE, pinned));
  for (const invocationId of old)
    node.invoker.invoke(node, { invocationId, token: 2, target: SERVICE, pinnedId: DEPLOYMENT });
  for (let count = 0; count < 300; count++) node.invoke();
  outage.stayDown(1_050);
  node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
  node.schema.latest = OTHER_DEPLOYMENT;
  const isOld = ({ request }: FakeStream) =>
    request.headers.some(([, value]) => old.includes(value as InvocationId));

  // The old deployment refuses a probe whenever the new one has some calls to answer.
  for (let round = 0; round < 4; round++) {
    node.pass(1_000);
    const streams = outage.take();
    for (const stream of streams.filter(isOld)) outage.fail(stream);
    for (const stream of streams.filter((each) => !isOld(each))) answer(stream);
  }

  expect(node.invoker.statistics().invocations).toBe(old.length);
});

test("a retry that an operator asks for is made", () => {
  const outage = new Outage(200);

  for (const id of outage.ids) outage.node.invoker.retryNow(id);

  expect(outage.take()).toHaveLength(200);
});

test("an attempt that is repeated is not among the retries that a step counts", () => {
  const outage = new Outage(0, 1);

  outage.node.invoker.repeatAttempt(outage.node.invoke());
  outage.stayDown(1);

  expect(outage.take()).toHaveLength(1);
  expect(startOf(outage.node).retryCountSinceLastStoredEntry).toBe(0);
});

function behindProxy(fail: (stream: FakeStream) => void, maxAttempts = 100): Outage {
  const outage = new Outage(0, maxAttempts);
  outage.fail = fail;
  for (let count = 0; count < 500; count++) outage.node.invoke();
  return outage;
}

test.each([502, 503])("a proxy's %i is one fault after five seconds of it", (status) => {
  const outage = behindProxy((stream) => stream.answer(status));

  outage.stayDown(6_500);
  expect(outage.stayDown(6_000)).toBe(50);
  outage.comeBack();
  expect(outage.take()).toHaveLength(128);
});

test.each([
  [429, {}],
  [500, {}],
  [504, {}],
  [503, { "retry-after": "1" }],
])("every retry is made after status %i with the headers %j", (status, headers) => {
  const outage = behindProxy((stream) => {
    stream.head(status, headers);
    stream.end();
  });

  expect(outage.stayDown(10_500)).toBe(11 * 500);
});

test("every retry is made, and none early, while other calls get through the proxy", () => {
  const outage = behindProxy((stream) => stream.answer(503));
  outage.stayDown(500);

  for (let round = 0; round < 4; round++) {
    // Some handlers work for a long time before their first message.
    outage.node.invoke();
    outage.take().forEach(round === 0 ? answer : (stream) => stream.head());
    expect(outage.stayDown(4_000)).toBe(4 * 500);
  }
});

test("a proxy's error of an hour ago does not count towards the five seconds", () => {
  const outage = behindProxy((stream) => stream.answer(503));
  outage.stayDown(1);

  outage.node.nowMs += 3_600_000;

  expect(outage.stayDown(2_500)).toBe(3 * 500);
});

test("a call makes every retry while those of another service skip theirs", () => {
  const outage = new Outage(150);
  outage.node.invoke(OBJECT);

  outage.stayDown(3_100);

  expect(outage.node.streams.filter(({ request }) => request.path.includes("/Obj/"))).toHaveLength(
    4,
  );
});

test("early attempts through a proxy stay within the attempts of their policy", () => {
  const outage = behindProxy((stream) => stream.answer(502), 12);
  const { node } = outage;
  const id = node.invoke();
  outage.stayDown(6_500);

  for (let count = 0; count < 20; count++) {
    node.invoker.retryNow(id);
    outage.stayDown(1);
  }

  expect(node.reports.filter((report) => report.id === id)).toHaveLength(12);
});

test("a second outage does not charge the attempts that a call has skipped in the first", () => {
  const outage = Outage.large(300, 5);
  outage.comeBack();
  const started = outage.take();
  answer(started[0] as FakeStream);
  outage.node.pass(10_000);

  for (const stream of started.slice(1)) outage.fail(stream);
  outage.stayDown(10);

  expect(kindsOf(outage.node.events)).not.toContain("pause");
});

test("after a proxy's error, the first retry of each call is made, and the second is skipped", () => {
  const outage = behindProxy((stream) => stream.answer(503));
  outage.stayDown(6_500);
  const ids = Array.from({ length: 50 }, () => outage.node.invoke());

  outage.stayDown(3_000);

  expect(ids.map(statusIn(outage)).map(({ retryCount }) => retryCount)).toEqual(ids.map(() => 2));
});
