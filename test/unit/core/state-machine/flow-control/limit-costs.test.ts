// The cost of a call under a limit that has capacity, in rows and in copies of its claims.
import { expect, test, vi } from "vitest";
import { LimitPartitions, limitRule, permitCall } from "#fixtures/limit-partitions";
import { END, local, output, PIN } from "#fixtures/partition-commands";
import { TABLES } from "#runtime/partition-store/keys";

const CALLS = 20;
const RULES = [limitRule("model", { concurrency: 100 })];
const COUNTED: readonly number[] = [TABLES.claims, TABLES.ticket, TABLES.outbox];

async function callUnderLimit(world: LimitPartitions, name: string): Promise<void> {
  await world.call(name, { limit: "model" });
  await world.attempt(name, PIN, output(), END);
}

async function callWithPermit(world: LimitPartitions, name: string): Promise<void> {
  const acquire = { limit: "model", cost: [], priority: undefined, maxWaitMs: undefined };
  await world.call(name, undefined);
  await world.attempt(name, PIN, permitCall({ kind: "acquire", ...acquire }, 1));
  const release = { kind: "release", permit: `${local(name)}.1`, used: [] } as const;
  await world.attempt(name, permitCall(release, 2, false), output(), END);
}

/** Truncates both outboxes, flushes, and counts the claims, tickets and messages in the writes. */
async function rowsOfFlush(world: LimitPartitions): Promise<number> {
  let count = 0;
  for (const partition of [world.calls, world.home]) {
    const upTo = partition.store.outbox.numbers.outboxSequence;
    await partition.apply({ kind: "truncate-outbox", upTo });
    const write = vi.spyOn(partition.engine, "write");
    await partition.flush();
    const keys = write.mock.calls.flatMap(([batch]) => batch.first);
    count += keys.filter((key) => COUNTED.includes(key[2] as number)).length;
    write.mockRestore();
  }
  return count;
}

test.for(Object.entries({ "under a limit": callUnderLimit, "with a permit": callWithPermit }))(
  "a call %s stores no claims, ticket or message if it ends before the next flush",
  async ([, call]) => {
    const world = await LimitPartitions.open(RULES);
    for (let i = 0; i < CALLS; i++) await call(world, `call ${i}`);
    expect(world.home.store.outbox.numbers.outboxSequence).toBe(CALLS);
    expect(await rowsOfFlush(world)).toBe(0);
  },
);

test("the claims and the ticket of a call that spans a flush are stored, and deleted", async () => {
  const world = await LimitPartitions.open(RULES);
  await world.call("slow", { limit: "model" });
  expect(await rowsOfFlush(world)).toBe(2);
  await world.attempt("slow", PIN, output(), END);
  expect(await rowsOfFlush(world)).toBe(2);
  expect(await world.leftRows()).toEqual([]);
});

test("the rows of an ended call leave the cache, and its claims change six times", async () => {
  const world = await LimitPartitions.open(RULES);
  const { table } = world.calls.store.limits.claims;
  await callUnderLimit(world, "first");
  await world.calls.flush();
  expect(table.isLoaded(local("first"))).toBe(false);

  world.calls.store.invocations.markFresh(local("second"));
  const put = vi.spyOn(table, "put");
  await callUnderLimit(world, "second");
  expect(put.mock.calls.length).toBeLessThanOrEqual(6);
});
