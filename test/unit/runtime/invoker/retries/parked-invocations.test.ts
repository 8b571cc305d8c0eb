/** Beyond a bound, invocations that wait for an unreachable deployment are rows of a table. */
import { expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { ActiveInvocation } from "#runtime/invoker/active-invocation";
import type { InvokerOptions } from "#runtime/invoker/index";
import { type FakeNode, type FakeStream, OBJECT } from "../fake-node.ts";
import { kindsOf, startOf } from "../observations.ts";
import { answer, Outage } from "../outage.ts";

const UNPARKED_MAX = 10;

function start(count: number, maxAttempts = 10, options: Partial<InvokerOptions> = {}) {
  const limits = { unparkedMax: UNPARKED_MAX, ...options.limits };
  const outage = new Outage(count, maxAttempts, { ...options, limits });
  return { outage, node: outage.node, last: outage.ids.at(-1) as InvocationId };
}

/** A parked invocation is another object each time that it is listed. */
function countObjects({ invoker }: FakeNode): number {
  const first = new Set(invoker.attempts());
  return [...invoker.attempts()].filter((each) => first.has(each)).length;
}

function answerAll(outage: Outage): FakeStream[] {
  const all: FakeStream[] = [];
  for (let streams = outage.take(); streams.length > 0; streams = outage.take()) {
    all.push(...streams);
    for (const stream of streams) answer(stream);
  }
  return all;
}

test("only a few stay objects, and all show what they would show as objects", () => {
  const { outage, node } = start(300);
  const plain = new Outage(300);

  // By then, the rounded timers of the last round have fired too.
  for (const each of [outage, plain]) each.stayDown(2_300);

  expect([countObjects(node), countObjects(plain.node)]).toEqual([UNPARKED_MAX, 300]);
  const shown = ({ ids, node: { invoker } }: Outage) => ids.map((id) => invoker.status(id));
  // A probe is a real attempt, and so its next retry counts from its late start.
  const exact = shown(outage).filter((status, at) => {
    const { lastStartAtMs = 0, nextRetryAtMs = 0, ...expected } = shown(plain)[at] ?? {};
    expect(status).toMatchObject(expected);
    const lateMs = (status?.nextRetryAtMs ?? 0) - nextRetryAtMs;
    expect(status?.lastStartAtMs).toBe(lastStartAtMs + lateMs);
    expect(lateMs >= 0 && lateMs <= 64).toBe(true);
    return lateMs === 0;
  });
  expect(exact.length).toBeGreaterThan(290);
  expect(node.invoker.statistics().invocations).toBe(300);
});

test("each is paused at the time of its policy, by an attempt of its own", () => {
  const { outage, node } = start(200, 5);
  const paused = () => kindsOf(node.events).filter((kind) => kind === "pause").length;

  outage.stayDown(3_800);
  expect(paused()).toBe(0);
  expect(outage.stayDown(300)).toBe(200);
  expect(paused()).toBe(200);
  expect(node.invoker.nextDeadlineMs()).toBeUndefined();
});

test("all start as fast as the deployment answers, each once, and none that has left", () => {
  const { outage, node } = start(500);
  for (const id of outage.ids.slice(100, 150)) node.invoker.abort(id);

  outage.comeBack();
  answerAll(outage);

  const ended = node.reports.filter(({ events }) => kindsOf(events).includes("end"));
  const left = [...outage.ids.slice(0, 100), ...outage.ids.slice(150)];
  expect(
    ended
      .map(({ id }) => id)
      .slice(1)
      .sort(),
  ).toEqual(left.sort());
  expect(outage.stayDown(2_000)).toBe(0);
  expect(node.invoker.statistics().invocations).toBe(0);
});

test("retries that are due wait until the deployment has taken those before them", () => {
  const { outage, node } = start(900);
  node.schema.version++;

  // It accepts connections again, but says nothing for a while.
  node.nowMs += 1_100;
  node.pass(200);
  const first = outage.take();
  expect(first).toHaveLength(512 + UNPARKED_MAX);

  for (const stream of first) stream.head();
  node.pass(50);
  expect(outage.take()).toHaveLength(900 - first.length);
});

test("a deployment that answers only at the end gets all retries, a little later", () => {
  const { outage, node } = start(900);
  node.schema.version++;

  node.nowMs += 1_100;
  node.pass(300);

  expect(outage.take()).toHaveLength(900);
});

test("a deployment that is behind gets further retries only as it responds", () => {
  const { outage, node } = start(0);
  for (let count = 0; count < 1_500; count++) node.invoke();
  outage.stayDown(1);
  node.schema.version++;

  node.pass(20_000);
  const first = outage.take();
  expect(first).toHaveLength(1_024 + UNPARKED_MAX);

  for (const stream of first.slice(-100)) stream.head();
  node.pass(50);
  expect(outage.take()).toHaveLength(100);

  // Its handlers may just be long ones.
  node.pass(42_000);
  expect(outage.take()).toHaveLength(1_500 - first.length - 100);
});

test("retries wait in the table for a slot, and do not hold up another service", () => {
  const { outage, node } = start(900, 10, { slotsMaxOf: (name) => (name === "Svc" ? 1 : 9) });
  node.invoke(OBJECT);
  outage.stayDown(1);
  node.schema.version++;

  node.pass(5_000);

  expect(outage.take().map(({ request }) => request.path.split("/").at(-2))).toEqual([
    "Svc",
    "Obj",
  ]);
  expect(countObjects(node)).toBeLessThanOrEqual(512 + UNPARKED_MAX + 2);
});

test("an operator can retry and pause a parked invocation", () => {
  const { outage, node, last } = start(50);
  const other = outage.ids[40] as InvocationId;
  outage.stayDown(1_100);

  expect(node.invoker.retryNow(last)).toBe(true);
  node.invoker.endAfterStep(other, 1);

  expect(outage.take()).toHaveLength(1);
  expect(startOf(node).retryCountSinceLastStoredEntry).toBe(2);
  expect(node.reports.at(-1)).toMatchObject({ id: other, token: 1, events: [{ kind: "pause" }] });
  expect(node.invoker.status(other)).toBeUndefined();
});

test("a handover that comes again changes nothing, and a later one replaces the row", () => {
  const { outage, node, last } = start(50);

  node.handOver(last, 1);
  expect(outage.take()).toEqual([]);
  outage.stayDown(1_100);
  expect(node.invoker.status(last)?.retryCount).toBe(2);

  node.handOver(last, 2 ** 40);
  expect(node.invoker.status(last)).toMatchObject({ phase: "running", retryCount: 1 });
  outage.stayDown(1);
  node.invoker.retryNow(last);
  outage.stayDown(1);
  expect(node.reports.at(-1)).toMatchObject({ id: last, token: 2 ** 40 });
  expect(node.invoker.statistics().invocations).toBe(50);
});

test("a partition that loses its leadership takes only its own along", () => {
  const left: InvocationId[] = [];
  const { outage, node } = start(50, 10, { observer: { onLeft: (id) => left.push(id) } });
  const other = Object.create(node, { partitionId: { value: 1 } }) as FakeNode;
  const moved = outage.ids.slice(20, 40);
  for (const id of moved) node.handOver(id, 2, other);
  outage.stayDown(1);
  const listed = [...node.invoker.attempts(1)].map(({ invocationId }) => invocationId);
  expect(listed.sort()).toEqual(moved.toSorted());
  left.length = 0;

  node.invoker.abortAll(other);

  expect(left.sort()).toEqual(moved.toSorted());
  expect(node.invoker.statistics().invocations).toBe(30);
});

test("a row keeps key and scope, and is retried when the key of its scope is destroyed", () => {
  const { outage, node } = start(50);
  const target = { ...OBJECT, scope: "a" };
  const id = node.invoke(target, { owner: { scope: "b" } });
  outage.stayDown(1);
  const row = [...node.invoker.attempts()].find(({ invocationId }) => invocationId === id);
  expect(row instanceof ActiveInvocation && row.target).toEqual(target);

  node.invoker.forgetContents((scope) => scope === "b");

  expect(outage.take()).toHaveLength(1);
  expect(node.invoker.status(id)).toMatchObject({ phase: "running", lastFailure: undefined });
});

test("a stay is parked only when its reports are applied", () => {
  const { outage, node } = start(50, 10, { countsAppliedReports: true });
  expect(countObjects(node)).toBe(50);

  for (const id of outage.ids) node.invoker.reportApplied(id, 1);

  expect(countObjects(node)).toBe(UNPARKED_MAX);
});

test("a list that is read slowly names each once, whatever is parked or woken meanwhile", () => {
  const { outage, node, last } = start(50);

  const attempts = node.invoker.attempts();
  node.invoker.retryNow(last);
  outage.stayDown(1_100);
  node.invoker.retryNow(last);

  expect([...attempts].map(({ invocationId }) => invocationId).sort()).toEqual(
    outage.ids.toSorted(),
  );
});
