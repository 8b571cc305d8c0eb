/** Many invocations wait for one deployment that is down. */
import { expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { DEPLOYMENT, type FakeStream, OBJECT, OTHER_DEPLOYMENT } from "../fake-node.ts";
import { kindsOf, startOf } from "../observations.ts";
import { answer, Outage } from "../outage.ts";

test("a few retries try to connect, and all show the attempt, the error and the next retry", () => {
  const outage = new Outage(500);
  const { node, ids } = outage;
  const firstAtMs = node.nowMs - 500;

  const tried = outage.stayDown(3_100);

  expect(tried).toBe(15);
  expect(ids.map((id) => node.invoker.status(id))).toMatchObject(
    ids.map((_, i) => ({
      phase: "backing-off",
      retryCount: 4,
      nextRetryAtMs: firstAtMs + i + 4_000,
      lastFailure: { documentedCode: "RT0010" },
    })),
  );
});

test("few invocations make all their retries, and keep to their times", () => {
  const outage = new Outage(99);

  expect(outage.stayDown(1_100)).toBe(99);
  outage.comeBack();
  expect(outage.take()).toEqual([]);
});

test("each is paused at the time of its policy, by an attempt of its own", () => {
  const outage = new Outage(200, 3);
  const paused = () => kindsOf(outage.node.events).filter((kind) => kind === "pause").length;

  outage.stayDown(1_800);
  expect(paused()).toBe(0);
  expect(outage.stayDown(200)).toBe(200);
  expect(paused()).toBe(200);
});

test("all start as fast as the deployment answers, each once, and none that has left", () => {
  const outage = new Outage(500);
  for (const id of outage.ids.slice(0, 50)) outage.node.invoker.abort(id);

  outage.comeBack();

  const batches: number[] = [];
  for (let streams = outage.take(); streams.length > 0; streams = outage.take()) {
    batches.push(streams.length);
    for (const stream of streams) answer(stream);
  }
  // The successes of the first batch widen the window for all others.
  expect(batches).toEqual([128, 322]);
  expect(outage.stayDown(2_000)).toBe(0);
  expect(outage.node.invoker.statistics().invocations).toBe(0);
});

test("a slow deployment does not hold up the recovery of another", () => {
  const outage = new Outage(200);
  const { node } = outage;
  node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
  node.schema.latest = OTHER_DEPLOYMENT;
  for (let count = 0; count < 200; count++) node.invoke();
  outage.stayDown(1);
  outage.comeBack();
  expect(outage.take()).toHaveLength(128);

  node.schema.latest = DEPLOYMENT;
  outage.comeBack();

  expect(outage.take()).toHaveLength(128);
});

test("an early attempt that fails does not end the policy", () => {
  const outage = new Outage(200, 2);

  outage.comeBack();

  expect(outage.stayDown(100)).toBe(128);
  expect(kindsOf(outage.node.events)).not.toContain("pause");
});

test.each([
  ["an error", 500],
  ["a head, and works on", 200],
])("once a probe gets %s, no further retry counts as failed", (_, status) => {
  const outage = new Outage(200);
  outage.stayDown(799);
  outage.node.pass(1);
  const [probe] = outage.take();

  (probe as FakeStream).head(status);
  outage.node.pass(199);

  expect(outage.take()).toHaveLength(199);
});

test("a failure that is recorded after an answer does not count for others", () => {
  const outage = new Outage(500);
  const late = outage.node.invoke();
  outage.take()[0]?.fail("CONNECT_FAILED");
  outage.comeBack();

  outage.node.invoker.attemptFailureRecorded(late, 1);
  outage.node.pass(1_000);

  expect(outage.take()).toHaveLength(501);
});

test("an early attempt that fails leaves the next retry at its time", () => {
  const outage = new Outage(200);
  const times = () => outage.ids.map((id) => outage.node.invoker.status(id)?.nextRetryAtMs);
  const before = times();

  outage.comeBack();
  outage.stayDown(100);

  expect(times()).toEqual(before);
});

test("an early attempt that fails is not among the retries that a step counts", () => {
  const outage = new Outage(200);
  outage.comeBack();
  outage.stayDown(100);

  outage.comeBack();

  expect(startOf(outage.node).retryCountSinceLastStoredEntry).toBe(0);
});

test("an answer on a connection from before the outage starts none", () => {
  const outage = new Outage(200);
  outage.node.invoke();
  const [old] = outage.take();
  outage.stayDown(1_100);

  answer(old as FakeStream);

  expect(outage.take()).toEqual([]);
});

test("after a registration every retry is made, since it may go elsewhere", () => {
  const outage = new Outage(200);

  outage.node.schema.version++;

  expect(outage.stayDown(1_100)).toBe(200);
});

test("a retry that an operator asks for is made", () => {
  const outage = new Outage(200);

  for (const id of outage.ids) outage.node.invoker.retryNow(id);

  expect(outage.take()).toHaveLength(200);
});

test("an attempt that is repeated is not among the retries that a step counts", () => {
  const outage = new Outage(1);

  outage.node.invoker.repeatAttempt(outage.ids[0] as InvocationId);

  expect(outage.take()).toHaveLength(1);
  expect(startOf(outage.node).retryCountSinceLastStoredEntry).toBe(0);
});

function behindProxy(fail: (stream: FakeStream) => void): Outage {
  const outage = new Outage(0, 100);
  outage.fail = fail;
  for (let count = 0; count < 500; count++) outage.node.invoke();
  return outage;
}

test.each([502, 503])("a proxy's %i is one fault after five seconds of it", (status) => {
  const outage = behindProxy((stream) => stream.answer(status));

  expect(outage.stayDown(5_500)).toBe(6 * 500);
  expect(outage.stayDown(5_000)).toBe(5);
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

test("a call makes every retry while the outage of another service is shared", () => {
  // Its retries are due half way between two probes of the others.
  const outage = new Outage(150);
  outage.node.invoke(OBJECT);

  outage.stayDown(3_100);

  expect(outage.node.streams.filter(({ request }) => request.path.includes("/Obj/"))).toHaveLength(
    4,
  );
});

test("after a proxy's error, the first retry of each call is made, and the second is shared", () => {
  const outage = behindProxy((stream) => stream.answer(503));
  outage.stayDown(6_500);
  for (let count = 0; count < 50; count++) outage.node.invoke();

  // Beside them, one probe goes for the old calls, which are due together.
  expect(outage.stayDown(1_100)).toBe(2 * 50 + 1);
  expect(outage.stayDown(1_000)).toBe(2);
});
