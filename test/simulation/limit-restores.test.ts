// Method: whole nodes under virtual time. Calls of all partitions share one limit, and their
// cluster is restored while some run and others wait. Handlers keep the ledger.
import { expect, test } from "vitest";
import { coordinatorIdOf } from "#core/state-machine/flow-control/tickets";
import type { PartitionHost } from "#runtime/partition/index";
import { LIMIT_CLAIMS_LAYOUT, LIMIT_TICKET_LAYOUT } from "#runtime/partition-store/rows/limit-rows";
import { BackedUpBank, type BankOptions } from "./nodes/backed-up-bank.ts";
import type { Handler } from "./nodes/sim-attempt.ts";

const CALL_MS = 8_000;
const NO_INTERVALS = { intervalMs: undefined, archiveIntervalMs: undefined };
const SETTINGS = { partitionCount: 3, digestIntervalMs: 0, concurrentAttemptsMax: 1_000 };

/** What the handlers of one cluster have done. */
class Ledger {
  starts = 0;
  runningMax = 0;
  #running = 0;
  readonly #handler: Handler = async ({ deployment }) => {
    this.starts++;
    this.runningMax = Math.max(this.runningMax, ++this.#running);
    await deployment.pause(CALL_MS);
    this.#running--;
  };
  readonly handlers = new Map([["Bank/transfer", this.#handler]]);
}

async function setRule(bank: BackedUpBank, limits: object): Promise<void> {
  const rules = [{ pattern: "m", concurrency: 2, ...limits }];
  expect((await bank.manage("PUT", "/stet/rule-sets/test", { rules })).status).toBe(200);
}

async function limitedBank(limits: object, more: Partial<BankOptions>): Promise<BackedUpBank> {
  const { handlers } = new Ledger();
  const options = { seed: 1, machines: 1, settings: SETTINGS, handlers };
  const bank = await BackedUpBank.start({ ...options, ...more });
  await setRule(bank, limits);
  expect((await bank.manage("PATCH", "/services/Bank", { limit: "m" })).status).toBe(200);
  await bank.world.runFor(1_000);
  return bank;
}

async function send(bank: BackedUpBank, prefix: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const call = { name: "Bank/transfer", input: {}, idempotencyKey: `${prefix}${i}` };
    await bank.world.settle(bank.caller().invoke(call, "send"), 60_000);
  }
}

const hostOf = (bank: BackedUpBank) => bank.cluster.servers[0]?.host as PartitionHost;

/** The tickets that homes and invocations still have. */
function ticketsOf(bank: BackedUpBank): Promise<string[]> {
  const read = async () => {
    const host = hostOf(bank);
    const names: string[] = [];
    await host.flush();
    for (const tables of host.allPartitionIds.map((id) => host.tables(id))) {
      for await (const [name] of tables.scan(LIMIT_TICKET_LAYOUT)) names.push(name);
      for await (const [name] of tables.scan(LIMIT_CLAIMS_LAYOUT)) names.push(name);
    }
    return names;
  };
  return bank.world.settle(read(), 60_000);
}

test("slots, queues and a half-spent budget outlast a backup, with any number of partitions", async () => {
  const bank = await limitedBank({ budgets: ["8/1d"] }, { backup: NO_INTERVALS });
  await send(bank, "call", 12);
  // Two have ended, and two run.
  await bank.world.runFor(CALL_MS + 1_000);
  await bank.backUp();

  for (const restorePartitions of [3, 1, 7]) {
    const ledger = new Ledger();
    const wish = { restoreBackup: "latest", restorePartitions };
    const copy = await bank.restored(wish, { handlers: ledger.handlers });
    await copy.world.runFor(4 * CALL_MS);
    expect(ledger).toMatchObject({ starts: 4, runningMax: 2 });

    await setRule(copy, { budgets: ["100/1d"] });
    await copy.finish();
    expect(ledger).toMatchObject({ starts: 10, runningMax: 2 });
    expect(await ticketsOf(copy)).toEqual([]);
  }
});

test("a restore gives back what calls have spent of a budget after its moment", async () => {
  const bank = await limitedBank({ budgets: ["3/1d"] }, { backup: NO_INTERVALS });
  await send(bank, "before", 1);
  await bank.finish();
  await bank.backUp();
  await send(bank, "after", 2);
  await bank.finish();
  const startsOfFive = async () => {
    const ledger = new Ledger();
    const copy = await bank.restored({ restoreBackup: "latest" }, { handlers: ledger.handlers });
    await send(copy, "new", 5);
    await copy.world.runFor(3 * CALL_MS);
    return ledger.starts;
  };

  expect(await startsOfFive()).toBe(2);
  bank.world.leap(86_400_000);
  expect(await startsOfFive()).toBe(3);
});

test("a paused cluster spends no budget on calls that it holds back", async () => {
  const bank = await limitedBank({ budgets: ["2/1d"] }, { backup: NO_INTERVALS });
  await send(bank, "call", 8);
  await bank.world.runFor(2 * CALL_MS);
  await bank.backUp();
  const ledger = new Ledger();
  const wish = { restoreBackup: "latest", restore: "paused" } as const;
  const copy = await bank.restored(wish, { handlers: ledger.handlers });

  await copy.operate("cluster.releaseServices", { services: ["Program"] });
  await setRule(copy, { budgets: ["6/1d"] });
  await copy.world.runFor(2 * CALL_MS);
  expect(ledger.starts).toBe(0);

  await copy.operate("cluster.release");
  await copy.world.runFor(4 * CALL_MS);
  expect(ledger).toMatchObject({ starts: 4, runningMax: 2 });
});

test("calls that a paused cluster holds back get no permits beyond their budget", async () => {
  let steps = 0;
  const withPermit: Handler = async (attempt) => {
    attempt.isPatient = true;
    const target = { service: "stet.limits", handler: "acquire" };
    await attempt.value(await attempt.call(target, { limit: "p" }));
    await attempt.run("step", () => steps++);
  };
  const handlers = new Map([["Bank/transfer", withPermit]]);
  const options = { seed: 1, machines: 1, settings: SETTINGS, handlers, backup: NO_INTERVALS };
  const bank = await BackedUpBank.start(options);
  await setRule(bank, { pattern: "p", budgets: ["1/1d"] });
  await send(bank, "call", 6);
  await bank.world.runFor(1_000);
  await bank.backUp();
  const copy = await bank.restored({ restoreBackup: "latest", restore: "paused" }, { handlers });

  await copy.operate("cluster.releaseServices", { services: ["Program"] });
  await setRule(copy, { pattern: "p", budgets: ["3/1d"] });
  await copy.world.runFor(1_000);
  await copy.operate("cluster.release");
  await copy.world.runFor(CALL_MS);

  expect(steps).toBe(3);
});

test.each(["home", "calls"])(
  "all calls end and leave no ticket when the snapshot of the %s is older",
  async (older) => {
    const bank = await limitedBank({}, {});
    bank.snapshots.destination = "memory";
    bank.cluster.servers[0]?.crash();
    await bank.cluster.until(
      () => hostOf(bank) !== undefined,
      60_000,
      () => "it does not start",
    );
    const home = hostOf(bank).partitionOf(coordinatorIdOf("m"));
    const snapshot = (isHome: boolean) => {
      const partitionIds = bank.cluster.partitionIds.filter((id) => (id === home) === isHome);
      return bank.operate("snapshots.create", { partitionIds });
    };
    await send(bank, "early", 4);
    await bank.world.runFor(1_000);
    await snapshot(older === "home");
    await send(bank, "late", 8);
    await bank.world.runFor(2 * CALL_MS);
    await snapshot(older !== "home");

    const copy = await bank.restored({}, { handlers: new Ledger().handlers });
    await copy.world.runFor(CALL_MS);
    await copy.finish();

    expect(await ticketsOf(copy)).toEqual([]);
  },
);
