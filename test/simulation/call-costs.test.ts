// What a call costs one node and three, summed over the nodes. Under virtual time, the counts
// repeat exactly. A budget may be lowered, but never raised: a change that needs more has to save
// it elsewhere. Budgets that depend on batching leave some room for another order of events.
import { beforeAll, describe, expect, test } from "vitest";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import type { Handler } from "./nodes/sim-attempt.ts";
import type { SimServer } from "./nodes/sim-server.ts";

type Counts = ReturnType<typeof countsOf>;
type Workload = keyof typeof PATHS;

const ALONE = { records: 2, raftMessages: 0, raftBytes: 0, nodeMessages: 0, storeReads: 0 };

const BUDGETS: readonly (Record<Workload, Counts> & { readonly nodes: number })[] = [
  {
    nodes: 1,
    plain: { ...ALONE, logWrites: 0.04, rowsWritten: 2.1 },
    counter: { ...ALONE, logWrites: 0.04, rowsWritten: 3.1 },
  },
  {
    nodes: 3,
    plain: {
      records: 2,
      raftMessages: 1.1,
      raftBytes: 950,
      nodeMessages: 0.1,
      logWrites: 0.22,
      rowsWritten: 6.3,
      storeReads: 0,
    },
    counter: {
      records: 2,
      raftMessages: 1.55,
      raftBytes: 1_150,
      // Two calls in three change nodes, on average. Each has a request and an answer.
      nodeMessages: 1.5,
      logWrites: 0.22,
      rowsWritten: 9.3,
      storeReads: 0,
    },
  },
];

/** All clients call at the same moment, so that their records can share messages and writes. */
const CLIENTS = 60;
/** Followers apply the records of a call within the first time, and store them in the second. */
const APPLY_MS = 200;
const FLUSH_MS = 500;

const PATHS = {
  plain: () => "/Program/run",
  counter: (client: number) => `/Ledger/${client}/append`,
};

const add: Handler = async (attempt) => {
  const count = Number((await attempt.get("count")) ?? 0) + 1;
  await attempt.set("count", count);
  return count;
};

/** Other simulations draw extreme settings and random delays. This one has usual, steady ones. */
async function start(machines: number): Promise<BackedUpBank> {
  const bank = await BackedUpBank.start({
    seed: 1,
    machines,
    handlers: new Map<string, Handler>([
      ["Program/run", async () => "done"],
      ["Ledger/append", add],
    ]),
    settings: {
      partitionCount: 3,
      nodeCopies: Math.min(machines, 2),
      segmentBytes: 2 ** 20,
      compactionBytes: 2 ** 26,
      digestIntervalMs: 0,
      concurrentAttemptsMax: 1_000,
      groupLimits: {},
      timing: { leaderBalanceIntervalMs: 1_000, provisionWaitMs: 2_000 },
    },
  });
  bank.cluster.delay([0.25, 0.25]);
  for (const { log, environment } of bank.cluster.servers) {
    log.faults.latencyMs = [1, 1];
    environment.deployment.faults.thinkMsMax = 0;
    environment.deployment.faults.steadyDelayMs = 0.25;
  }
  await bank.world.runFor(3_000);
  return bank;
}

/** Resolves with the counts after the calls. */
async function callAll(bank: BackedUpBank, workload: Workload): Promise<Counts> {
  const { world, cluster } = bank;
  const calls = Array.from({ length: CLIENTS }, async (_, client) => {
    const server = cluster.servers[client % cluster.servers.length] as SimServer;
    const path = PATHS[workload](client);
    return (await server.ask({ port: "ingress", method: "POST", path, json: null }))?.status;
  });
  expect(new Set(await world.settle(Promise.all(calls)))).toEqual(new Set([200]));
  await world.runFor(APPLY_MS);
  const counts = countsOf(bank);
  await world.runFor(FLUSH_MS);
  return { ...counts, rowsWritten: countsOf(bank).rowsWritten };
}

function countsOf({ cluster: { servers } }: BackedUpBank) {
  const sum = (count: (server: SimServer) => number) =>
    servers.reduce((total, server) => total + count(server), 0);
  const { network } = (servers[0] as SimServer).environment;
  return {
    records: sum(({ cluster }) => cluster?.statistics().proposedRecords ?? Number.NaN),
    raftMessages: network.sentCount,
    raftBytes: network.sentBytes,
    nodeMessages: network.transferCount,
    logWrites: sum(({ log }) => log.writeCount),
    rowsWritten: sum(({ storage }) => storage.rowsWritten),
    storeReads: sum(({ storage }) => storage.readCount),
  };
}

describe.for(BUDGETS)("on $nodes nodes", (budgets) => {
  let bank: BackedUpBank;

  beforeAll(async () => {
    bank = await start(budgets.nodes);
  });

  test.for(["plain", "counter"] as const)("a %s call keeps to its budgets", async (workload) => {
    // The first use of a key reads the store.
    if (workload === "counter") await callAll(bank, workload);
    const before = countsOf(bank);

    const after = await callAll(bank, workload);

    for (const name of Object.keys(after) as (keyof Counts)[]) {
      const perCall = (after[name] - before[name]) / CLIENTS;
      expect.soft(perCall, name).toBeLessThanOrEqual(budgets[workload][name]);
    }
  });
});
