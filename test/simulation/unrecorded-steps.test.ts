// Method: three whole nodes under virtual time. A leader hands over while a handler is at work, and
// says so to the next one. From then on its pings arrive, but its reports and answers do not.
import { expect, test, vi } from "vitest";
import { assertPresent } from "#base/assert";
import { ClusterError } from "#cluster";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { Handler } from "./nodes/sim-attempt.ts";

const BEFORE_STEP_MS = 2_000;

/** The handler starts its step after the handover, so the log does not have that step. */
async function handOver(step: { readonly ms: number } | undefined, answersForMs: number) {
  const starts: string[] = [];
  const order: Handler = async (attempt) => {
    attempt.followsSdk = true;
    starts.push("handler");
    await bank.deployment.pause(BEFORE_STEP_MS);
    if (step === undefined) return "done";
    await attempt.run("pay", async () => {
      starts.push("pay");
      await bank.deployment.pause(step.ms);
    });
    return "done";
  };
  const bank: BackedUpBank = await BackedUpBank.start({
    seed: 1,
    machines: 3,
    services: [{ name: "Shop", ty: "SERVICE", handlers: [{ name: "order" }] }],
    handlers: new Map([["Shop/order", order]]),
    settings: { nodeCopies: 3, partitionCount: 1 },
  });
  const { world, cluster } = bank;
  await world.runFor(10_000);
  const former = assertPresent(leaderOf(cluster.servers, 0), "the partition is led");
  const next = assertPresent(
    cluster.servers.find((server) => server !== former),
    "there are three nodes",
  );
  const ask = async (method: string, path: string) => {
    const json = method === "POST" ? { json: 0 } : {};
    const asked = next.ask({ port: "ingress", method, path, ...json });
    return Buffer.from((await world.settle(asked, 600_000))?.body ?? "").toString();
  };
  const failCalls = (from: typeof former, to: typeof former) => {
    const { calls } = assertPresent(from.cluster, "the node runs");
    const call = calls.call.bind(calls);
    return vi.spyOn(calls, "call").mockImplementation(async (target, ...rest) => {
      if (target.nodeId === to.nodeId) throw new ClusterError("CALL_TIMED_OUT", "It is stuck");
      return await call(target, ...rest);
    });
  };

  const { invocationId } = JSON.parse(await ask("POST", "/Shop/order/send"));
  await world.runUntil(() => starts.length > 0, 1_000, "an attempt");
  const stuck = [failCalls(former, next)];
  for (const log of former.cluster?.partitions() ?? []) log.transferLeadership(next.nodeId);
  await world.runFor(answersForMs);
  stuck.push(failCalls(next, former));

  const countOf = (name: string) => starts.filter((start) => start === name).length;
  const mend = () => {
    for (const spy of stuck) spy.mockRestore();
  };
  return { world, countOf, mend, result: () => ask("GET", `/restate/attach/${invocationId}`) };
}

test.each([
  ["has not begun", 200, 1_000],
  ["runs", 30_000, 5_000],
  ["has ended", 200, 5_000],
])("a step that %s at the last answer of its node runs once", async (_, ms, answersForMs) => {
  const { world, countOf, mend, result } = await handOver({ ms }, answersForMs);

  await world.runFor(50_000);
  mend();

  expect([await result(), countOf("pay")]).toEqual(['"done"', 1]);
});

test("such a step starts again after a minute", async () => {
  const { world, countOf, result } = await handOver({ ms: 200 }, 5_000);

  await world.runFor(65_000);

  expect([countOf("pay"), await result()]).toEqual([2, '"done"']);
});

test("a call that has ended there without a step starts again after ten seconds", async () => {
  const { world, countOf, result } = await handOver(undefined, 5_000);

  await world.runFor(12_000);

  expect([countOf("handler"), await result()]).toEqual([2, '"done"']);
});
