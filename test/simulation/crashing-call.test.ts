// Method: three whole nodes under virtual time, with the default retry policy.
// `unit/runtime/invoker/retries/suspicion.test.ts` has the other kinds of crashes.
import { expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { Handler } from "./nodes/sim-attempt.ts";

const MINUTE = 60_000;

test("a call that crashes its worker is named despite a failover, and ten others end", async () => {
  const ledger = { crashes: 0, ends: 0 };
  const task: Handler = async (attempt) => {
    await attempt.run("work", () => bank.deployment.pause(90_000));
    ledger.ends++;
  };
  const crash: Handler = (attempt) =>
    attempt.run("unpack", async () => {
      await bank.deployment.pause(500);
      if (attempt.isOver) return;
      ledger.crashes++;
      bank.deployment.crash(400);
    });
  const bank: BackedUpBank = await BackedUpBank.start({
    seed: 1,
    machines: 3,
    services: [{ name: "Jobs", ty: "SERVICE", handlers: [{ name: "task" }, { name: "crash" }] }],
    handlers: new Map(Object.entries({ "Jobs/task": task, "Jobs/crash": crash })),
    settings: { nodeCopies: 3, partitionCount: 1, digestIntervalMs: 0, concurrentAttemptsMax: 100 },
  });
  const { world, cluster } = bank;
  const send = async (handler: string) => {
    const path = `/Jobs/${handler}/send`;
    const sent = bank.caller().request({ port: "ingress", method: "POST", path, json: 0 });
    return (await world.settle(sent, MINUTE)).headers.get("x-restate-id") as InvocationId;
  };
  const view = async (id: InvocationId) =>
    JSON.stringify((await bank.manage("GET", `/stet/invocations/${id}`)).json);
  const others: InvocationId[] = [];
  for (let count = 0; count < 10; count++) others.push(await send("task"));
  const culprit = await send("crash");
  const runUntilCrash = async (count: number) => {
    for (let left = 3_000; left > 0 && ledger.crashes < count; left--) await world.runFor(100);
    expect(ledger.crashes).toBe(count);
  };

  await runUntilCrash(2);
  await world.runFor(300);
  expect(await view(others[0] as InvocationId)).toContain("connection to its worker was lost");
  await runUntilCrash(3);
  await world.runFor(1_000);
  leaderOf(cluster.servers, 0)?.crash();
  await runUntilCrash(5);
  for (let left = 12; left > 0 && ledger.ends < 10; left--) await world.runFor(MINUTE);

  expect(ledger.ends).toBe(10);
  expect(await view(culprit)).toContain("This invocation may crash its worker");
  expect(await view(culprit)).not.toContain('"paused"');
  expect(bank.conditions).toContain("INVOCATION_CRASHES_WORKER");

  await world.settle(bank.caller().operate(culprit, "pause"));
  await cluster.recover();
  await world.runFor(MINUTE);
  expect(bank.conditions).not.toContain("INVOCATION_CRASHES_WORKER");
});
