// Method: an invoker with a hand-driven clock and transport; the test plays the leader's passes.
// `simulation/stored-retries.test.ts` has real leaders and limits.
import { expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import type { InvokerOptions } from "#runtime/invoker/index";
import { DEPLOYMENT, FakeNode, OTHER_DEPLOYMENT, SERVICE } from "../fake-node.ts";
import { answer } from "../outage.ts";

const HOUR_MS = 3_600_000;

/** Four invocations may stay in memory between two attempts, which are an hour apart. */
function start(options: Partial<InvokerOptions> = {}) {
  const node = new FakeNode({ limits: { waitingMax: 3, unparkedMax: 1 }, ...options });
  const delays = { initialIntervalMs: HOUR_MS, maxIntervalMs: HOUR_MS };
  const retryPolicy = { ...node.schema.options.retryPolicy, ...delays };
  node.schema.options = { ...node.schema.options, retryPolicy };
  const { invoker } = node;
  const apply = () => {
    for (const { id, token } of node.reports.splice(0)) {
      invoker.attemptFailureRecorded(id, token);
      invoker.reportApplied(id, token);
    }
  };
  const timeOut = (count: number): InvocationId[] => {
    const ids = Array.from({ length: count }, () => node.invoke());
    node.pass(700_000);
    apply();
    node.streams.length = 0;
    return ids;
  };
  const handOver = (ids: readonly InvocationId[]) => {
    const retry = { token: 1, target: SERVICE, isFromPass: true, waitsFor: "retry" } as const;
    for (const invocationId of ids) invoker.invoke(node, { invocationId, ...retry });
  };
  return { node, invoker, apply, timeOut, handOver };
}

test("attempts that time out stay in the store beyond the bound, and block no healthy call", async () => {
  const { node, invoker, timeOut } = start();

  const ids = timeOut(20);

  expect(ids.filter((id) => invoker.has(id))).toHaveLength(4);
  expect(invoker.statistics().invocations).toBe(20);
  expect((await invoker.work()).get(DEPLOYMENT)).toMatchObject({ "backing-off": 20, ready: 0 });
  expect(invoker.status(node.invoke())?.phase).toBe("running");
});

test("each stored retry gets one attempt in a round, and rounds are a minute apart", () => {
  const { node, invoker, apply, timeOut, handOver } = start();
  const stored = timeOut(10).filter((id) => !invoker.has(id));

  for (let round = 0; round < 2; round++) {
    node.pass(59_000);
    expect(invoker.stored.wantsMore(node)).toBe(false);
    // Another queue makes the leader scan the store early.
    invoker.stored.beginPass(node);
    handOver(stored);
    expect(node.streams).toEqual([]);
    node.pass(1_000);
    invoker.stored.endPass(node);

    invoker.stored.beginPass(node);
    handOver(stored);
    expect(node.streams).toHaveLength(6);
    for (const stream of node.streams.splice(0)) stream.answer(500);
    apply();
    expect(invoker.stored.endPass(node)).toBe(true);
    expect(invoker.statistics().invocations).toBe(10);
  }
});

test("stored retries return at once when places are free, and only a few wait for a slot", () => {
  let slotsMax = 100;
  const { node, invoker, timeOut, handOver } = start({ slotsMaxOf: () => slotsMax });
  const ids = timeOut(20);
  const stored = ids.filter((id) => !invoker.has(id));

  for (const id of ids) if (invoker.has(id)) invoker.abort(id);
  slotsMax = 1;
  handOver(stored);

  expect(stored.filter((id) => invoker.has(id))).toHaveLength(1 + 4);
  expect(invoker.stored.wantsMore(node)).toBe(false);
  answer(node.stream);
  expect(invoker.stored.wantsMore(node)).toBe(true);
});

test("a round that runs out of capacity continues in the next scan, so no retry starves", () => {
  let slotsMax = 100;
  const { node, invoker, apply, timeOut, handOver } = start({ slotsMaxOf: () => slotsMax });
  const stored = timeOut(20).filter((id) => !invoker.has(id));
  slotsMax = 1;
  node.pass(60_000);

  const tried: InvocationId[] = [];
  for (let pass = 0; pass < 5; pass++) {
    invoker.stored.beginPass(node);
    handOver(stored);
    while (node.streams.length > 0) node.streams.shift()?.answer(500);
    tried.push(...node.reports.map(({ id }) => id));
    apply();
    invoker.stored.endPass(node);
  }

  expect(tried).toHaveLength(16);
  expect(tried).toEqual(stored);
});

test("the side of a gradual release that is down has a bound, and its calls count for it", async () => {
  const { node, invoker, apply } = start();
  node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
  const history = [{ atMs: 0, percent: 50 }];
  const release = { deploymentId: OTHER_DEPLOYMENT, history, services: ["Svc"] };
  Object.assign(node.schema, { splitOf: () => ({ oldId: DEPLOYMENT, release }) });

  const failed = Array.from({ length: 60 }).flatMap(() => {
    const id = node.invoke();
    expect(invoker.status(id)?.phase).toBe("running");
    const isNew = invoker.status(id)?.lastAttemptDeploymentId === OTHER_DEPLOYMENT;
    if (isNew) node.stream.fail("CONNECT_FAILED");
    else answer(node.stream);
    apply();
    return isNew ? [id] : [];
  });

  expect(failed.length).toBeGreaterThan(10);
  expect(failed.filter((id) => invoker.has(id))).toEqual(failed.slice(0, 4));
  expect([...(await invoker.work())]).toMatchObject([
    [OTHER_DEPLOYMENT, { "backing-off": failed.length }],
  ]);
});
