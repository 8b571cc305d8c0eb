// Method: whole nodes under virtual time, which keep only a few retries of a service in memory.
// Handlers keep the ledger.
import { expect, test } from "vitest";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import type { Handler } from "./nodes/sim-attempt.ts";

const CALLS = 20;

async function start(rule?: object, concurrentAttemptsMax = 1_000) {
  const ledger = { isBroken: true, starts: [] as number[], ends: [] as number[], runningMax: 0 };
  let running = 0;
  const transfer: Handler = async (attempt, input) => {
    const number = input as number;
    ledger.starts.push(number);
    ledger.runningMax = Math.max(ledger.runningMax, ++running);
    await attempt.deployment.pause(200);
    running--;
    if (ledger.isBroken && number < CALLS) attempt.fail();
    ledger.ends.push(number);
  };
  const invoker = { waitingMax: 1, heldRetriesMax: 1 };
  const bank = await BackedUpBank.start({
    ...{ seed: 1, machines: 1, handlers: new Map([["Bank/transfer", transfer]]) },
    settings: { partitionCount: 2, digestIntervalMs: 0, concurrentAttemptsMax, invoker },
  });
  const setRule = async (limits: object) => {
    const rules = [{ pattern: "m", ...limits }];
    expect((await bank.manage("PUT", "/stet/rule-sets/test", { rules })).status).toBe(200);
  };
  if (rule !== undefined) {
    await setRule(rule);
    expect((await bank.manage("PATCH", "/services/Bank", { limit: "m" })).status).toBe(200);
  }
  await bank.world.runFor(1_000);
  const send = async (input: number) => {
    const call = { name: "Bank/transfer", input, idempotencyKey: `${input}` };
    return (await bank.world.settle(bank.caller().invoke(call, "send"), 60_000)).id;
  };
  const sendAll = async () => {
    const ids = [];
    for (let number = 0; number < CALLS; number++) ids.push(await send(number));
    return ids;
  };
  const invokerOf = () => bank.cluster.servers[0]?.run?.node?.invoker;
  const held = () => [...(invokerOf()?.attempts() ?? [])].length;
  const counted = () => invokerOf()?.statistics().invocations;
  const expectEachEndedOnce = (count: number) => {
    expect(ledger.ends.toSorted((a, b) => a - b)).toEqual([...Array(count).keys()]);
    expect(counted()).toBe(0);
  };
  return { bank, ledger, setRule, send, sendAll, held, counted, expectEachEndedOnce };
}

test.for([undefined, { concurrency: 3 }])(
  "failing calls wait in the store, block no healthy call, and end once: limit %o",
  async (rule) => {
    const { bank, ledger, send, sendAll, held, counted, expectEachEndedOnce } = await start(rule);
    const ids = await sendAll();
    // The back-offs are two seconds long by then.
    await bank.world.runFor(15_000);
    await bank.cluster.until(
      () => counted() === CALLS,
      1_000,
      () => `${counted()} are counted`,
    );
    expect(held()).toBeLessThan(CALLS / 2);

    await send(CALLS);
    // Under a limit, it queues behind the retries that are due, which may be all of them.
    const turns = Math.ceil((CALLS + 1) / (rule?.concurrency ?? CALLS));
    await bank.world.runFor(Math.max(1_000, (turns + 1) * 200));
    expect(ledger.ends).toEqual([CALLS]);

    const startsOf = (number: number) => ledger.starts.filter((each) => each === number).length;
    // No call starves.
    const before = ids.map((_, number) => startsOf(number));
    await bank.world.runFor(5_000);
    expect(before.filter((count, number) => startsOf(number) === count)).toEqual([]);

    ledger.isBroken = false;
    await bank.world.runFor(20_000);
    expectEachEndedOnce(CALLS + 1);
    if (rule !== undefined) expect(ledger.runningMax).toBe(rule.concurrency);
  },
);

test("retries wait for a spent budget in the store, also after a restart, and cost one unit", async () => {
  const { bank, ledger, setRule, sendAll, held, counted, expectEachEndedOnce } = await start({
    budgets: [`${CALLS}/1d`],
  });
  await setRule({ budgets: [`${2 * CALLS}/1d`] });
  await sendAll();
  await bank.world.runFor(70_000);
  expect([ledger.starts.length, held(), counted()]).toEqual([2 * CALLS, 1, CALLS]);

  bank.cluster.servers[0]?.crash();
  await bank.cluster.recover();
  await bank.world.runFor(70_000);
  expect([ledger.starts.length, held(), counted()]).toEqual([2 * CALLS, 1, CALLS]);

  ledger.isBroken = false;
  await setRule({ budgets: [`${3 * CALLS}/1d`] });
  await bank.world.runFor(5_000);
  expectEachEndedOnce(CALLS);
});

test("admitted calls wait for a slot in the store, and keep their grants", async () => {
  const { bank, ledger, sendAll, held, expectEachEndedOnce } = await start(
    { budgets: [`${CALLS}/1d`] },
    1,
  );
  ledger.isBroken = false;
  await sendAll();
  expect(ledger.ends.length).toBeLessThan(CALLS / 2);
  // One runs, two wait, and the end of one may not be applied yet.
  expect(held()).toBeLessThanOrEqual(4);

  await bank.world.runFor(20_000);
  expectEachEndedOnce(CALLS);
});
