// Method: three whole nodes under virtual time. A leader's disk hangs while its steps run, and the
// others cut their logs, so that it returns by a snapshot.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { Handler, SimAttempt } from "./nodes/sim-attempt.ts";

const STEP_MS = 90_000;
const HUNG_MS = 20_000;

async function startShop() {
  const starts: string[] = [];
  const attempts: SimAttempt[] = [];
  const order: Handler = async (attempt) => {
    attempt.followsSdk = true;
    attempts.push(attempt);
    await attempt.run("pay", async () => {
      starts.push("pay");
      await bank.deployment.pause(STEP_MS);
    });
    await attempt.run("ship", () => void starts.push("ship"));
    return "done";
  };
  const bank: BackedUpBank = await BackedUpBank.start({
    seed: 1,
    machines: 3,
    services: [{ name: "Shop", ty: "SERVICE", handlers: [{ name: "order" }] }],
    handlers: new Map([["Shop/order", order]]),
    settings: { nodeCopies: 3, partitionCount: 1, groupLimits: { keptTailBytes: 0 } },
  });
  const { world, cluster } = bank;
  await world.runFor(10_000);
  const former = assertPresent(leaderOf(cluster.servers, 0), "the partition is led");
  const others = cluster.servers.filter((server) => server !== former);
  const other = assertPresent(others[0], "there are three nodes");
  const ask = async (port: "ingress" | "admin", method: string, path: string) => {
    const json = method === "POST" ? { json: 0 } : {};
    const answer = await world.settle(other.ask({ port, method, path, ...json }), 600_000);
    return Buffer.from(answer?.body ?? "").toString();
  };
  const id = JSON.parse(await ask("ingress", "POST", "/Shop/order/send")).invocationId;
  await world.runFor(5_000);
  expect(starts).toEqual(["pay"]);

  /** Calls `meanwhile` when another node leads, and lets the former leader return by a snapshot. */
  async function skip(harm: () => () => void, meanwhile?: string): Promise<void> {
    const { snapshots } = cluster;
    const mend = harm();
    await ask("ingress", "POST", "/Shop/order/send?delay=1d");
    await world.runFor(HUNG_MS);
    if (meanwhile !== undefined) await ask("admin", "PATCH", `/invocations/${id}/${meanwhile}`);
    await ask("ingress", "POST", "/Shop/order/send?delay=1d");
    for (const { host } of others) void host?.cutLog(0, Number.POSITIVE_INFINITY);
    await world.runFor(1_000);
    mend();
    await world.runUntil(() => cluster.snapshots > snapshots, 30_000, "a snapshot");
    await world.runFor(1_000);
  }
  const hang = () => {
    former.hangDisk(true);
    return () => former.hangDisk(false);
  };
  const cut = () => {
    cluster.cut([former], others);
    return () => cluster.faults.heal();
  };
  const result = () => ask("ingress", "GET", `/restate/attach/${id}`);
  /** Sends a heartbeat as the first attempt does, and returns what the cluster says of that. */
  async function stateOfStep() {
    const names = ["x-restate-invocation-id", "stet-heartbeat", "stet-attempt"];
    const headers = Object.fromEntries(
      attempts[0]?.headers.filter(([it]) => names.includes(it)) ?? [],
    );
    const request = { port: "ingress", method: "POST", path: "/stet.heartbeat", headers } as const;
    return (await world.settle(former.ask(request), 10_000))?.headers.get("stet-attempt-state");
  }
  return { starts, skip, hang, cut, result, stateOfStep };
}

test("a step finishes once, although its node installs a snapshot", async () => {
  const { starts, skip, hang, result, stateOfStep } = await startShop();

  await skip(hang);

  expect([await stateOfStep(), await result(), starts]).toEqual([
    "running",
    '"done"',
    ["pay", "ship"],
  ]);
});

test.each([
  ["cancel", "running", "Cancelled"],
  ["kill", "ended", "killed"],
])("a handler hears of a %s that only the snapshot has", async (operation, state, message) => {
  const { starts, skip, hang, result, stateOfStep } = await startShop();

  await skip(hang, operation);

  expect(await stateOfStep()).toBe(state);
  expect([await result(), starts]).toEqual([
    expect.stringMatching(new RegExp(message, "i")),
    ["pay"],
  ]);
});

test("a step that the snapshot shows to run again elsewhere is cut off", async () => {
  const { starts, skip, cut, result, stateOfStep } = await startShop();

  await skip(cut);

  expect([await stateOfStep(), await result(), starts]).toEqual([
    "ended",
    '"done"',
    ["pay", "pay", "ship"],
  ]);
});
