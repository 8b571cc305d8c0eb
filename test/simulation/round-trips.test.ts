// Where a handler's calls run, and how many round trips between three nodes that takes. Only the
// links take virtual time worth counting. A budget may be lowered, but never raised.
import { beforeAll, expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import type { Handler, SimAttempt } from "./nodes/sim-attempt.ts";
import type { SimServer } from "./nodes/sim-server.ts";

const ROUND_TRIP_MS = 100;
const CALLS = 12;
const LEAF = { service: "Bank", handler: "transfer" };
let bank: BackedUpBank;
let program: (attempt: SimAttempt) => Promise<unknown>;
let callerId: InvocationId;
const calleeIds = new Set<InvocationId>();

beforeAll(async () => {
  const caller: Handler = (attempt) => {
    callerId = attempt.invocationId;
    return program(attempt);
  };
  bank = await BackedUpBank.start({
    seed: 1,
    machines: 3,
    handlers: new Map<string, Handler>([
      ["Program/run", caller],
      ["Bank/transfer", async ({ invocationId }) => void calleeIds.add(invocationId)],
    ]),
    settings: {
      partitionCount: 12,
      nodeCopies: 2,
      segmentBytes: 2 ** 20,
      compactionBytes: 2 ** 26,
      digestIntervalMs: 0,
      concurrentAttemptsMax: 1_000,
      groupLimits: {},
      timing: { leaderBalanceIntervalMs: 1_000, provisionWaitMs: 2_000 },
    },
  });
  for (const { log } of bank.cluster.servers) log.faults.latencyMs = [0, 0];
  Object.assign(bank.deployment.faults, { thinkMsMax: 0, steadyDelayMs: 0.1 });
  await bank.world.runFor(10_000);
  bank.cluster.delay([ROUND_TRIP_MS / 2, ROUND_TRIP_MS / 2]);
});

/** Resolves with the round trips of a client's call, and the partitions in which it has run. */
async function run(handler: typeof program) {
  const { world, cluster } = bank;
  const server = cluster.servers[0] as SimServer;
  program = handler;
  calleeIds.clear();
  const startMs = world.wallMs;
  const request = { port: "ingress", method: "POST", path: "/Program/run", json: null } as const;
  expect((await world.settle(server.ask(request)))?.status).toBe(200);
  const roundTrips = (world.wallMs - startMs) / ROUND_TRIP_MS;
  await world.runFor(3 * ROUND_TRIP_MS);
  const partitionOf = (id: InvocationId) => server.host?.partitionOf(id);
  return { roundTrips, caller: partitionOf(callerId), callees: [...calleeIds].map(partitionOf) };
}

test("a call whose handler calls a plain service takes four round trips", async () => {
  let sum = 0;
  for (let call = 0; call < CALLS; call++) {
    const { roundTrips } = await run(async (attempt) => {
      attempt.isPatient = true;
      await attempt.value(await attempt.call(LEAF, null));
    });
    sum += roundTrips;
  }

  expect(sum / CALLS).toBeLessThan(4.1);
});

test("calls in a row run in their caller's partition, also after it has suspended", async () => {
  let attempts = 0;
  const { caller, callees } = await run(async (attempt) => {
    attempts++;
    for (let call = 0; call < 2 * CALLS; call++)
      await attempt.value(await attempt.call(LEAF, null));
  });

  expect(attempts).toBeGreaterThan(1);
  expect(callees).toEqual(new Array(2 * CALLS).fill(caller));
});

test.for(["call", "send"] as const)("a fan-out of %ss spreads", async (kind) => {
  const { callees } = await run(async (attempt) => {
    for (let call = 0; call < 2 * CALLS; call++) await attempt[kind](LEAF, null);
  });

  expect(new Set(callees).size).toBeGreaterThan(2);
});

test.for(["idempotencyKey", "scope"])("the %s of a call decides its partition", async (name) => {
  const { callees } = await run(async (attempt) => {
    for (let call = 0; call < CALLS; call++) {
      await attempt.value(await attempt.call({ ...LEAF, [name]: `name-${call}` }, null));
    }
  });

  expect(new Set(callees).size).toBeGreaterThan(4);
});
