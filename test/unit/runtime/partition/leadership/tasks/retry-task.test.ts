// Method: the partition is real, and the test acts as the invoker. A call is named by its due time.
import { expect, test, vi } from "vitest";
import type { CommandOf } from "#core/state-machine/index";
import { PARTITION_ID, TestPartition } from "#fixtures/partition";
import { invoke, local, queuedFailure, target } from "#fixtures/partition-commands";
import type { RetrySource } from "#runtime/invoker/index";
import { RetryTask } from "#runtime/partition/leadership/tasks/retry-task";
import { PartitionTables } from "#runtime/partition-store/index";
import { stub } from "../../../../stub.ts";
import { virtualTime } from "../../../../virtual-time.ts";

async function lead(...dueTimes: number[]) {
  const [partition, time] = [await TestPartition.open(), virtualTime()];
  const node = { accepts: true, paused: undefined as object | undefined };
  const offered = new Set<RetrySource>();
  /** The due times in each proposed record. */
  const records: number[][] = [];
  const tables = new PartitionTables(partition.engine, PARTITION_ID);
  const [flush, onError, read] = [
    vi.fn(() => partition.flush()),
    vi.fn(),
    vi.spyOn(tables, "retries"),
  ];
  const retries = {
    offer: vi.fn((it: RetrySource) => offered.add(it)),
    remove: (it: RetrySource) => offered.delete(it),
  };
  async function apply(command: CommandOf<"renew-retries">) {
    records.push(command.retries.map(({ dueAtMs }) => dueAtMs));
    if (node.accepts) await partition.apply(command);
    return node.accepts;
  }
  async function queue(dueAtMs: number, name = `${dueAtMs}`) {
    await partition.apply(invoke(local(name), { target: target({ scope: name }) }));
    await partition.attempt(local(name), queuedFailure(dueAtMs));
  }
  const services = {
    clock: time,
    scheduler: time,
    invoker: { retries },
    tables: () => tables,
    flush,
  };
  const task = new RetryTask(
    stub({ store: partition.store, services, paused: () => node.paused, apply, onError }),
  );
  for (const dueAtMs of dueTimes) await queue(dueAtMs);
  task.start();
  /** Completes the store's counts, lets 20 ms pass, and resolves with the offered range. */
  async function begin() {
    partition.store.invocations.retries.begin(new Map());
    await time.pass(20);
    return [...offered][0] as RetrySource;
  }
  return {
    task,
    node,
    offered,
    records,
    flush,
    read,
    onError,
    queue,
    begin,
    time,
    store: partition.store,
  };
}

test("due retries are renewed in order, up to the limit, until the range is empty", async () => {
  const { begin, records, offered, flush, time } = await lead(21, 20, 10);
  const range = await begin();
  const seen = [`${range.count} from ${range.nextMs}`];

  for (const limit of [1, 5, 5]) {
    expect(await range.renew(limit, false)).toBe(true);
    seen.push(`${range.count} from ${range.nextMs}`);
  }
  await time.pass(1);
  await range.renew(5, false);

  expect(seen).toEqual(["3 from 0", "2 from 20", "1 from 21", "1 from 21"]);
  expect([records, offered.size]).toEqual([[[10], [20], [21]], 0]);
  expect(flush).toHaveBeenCalledOnce();
});

test.each([5, 20])(
  "a retry that is added for %i, behind the cursor, is renewed too",
  async (ms) => {
    const { begin, records, queue } = await lead(20, 90);
    const range = await begin();
    await range.renew(5, false);

    await queue(ms, "0");
    await queue(80);
    expect(range.nextMs).toBe(ms);
    await range.renew(5, false);

    expect([records, range.nextMs]).toEqual([[[20], [ms]], 80]);
  },
);

test("a renewal that the log refuses stays due", async () => {
  const { begin, records, node } = await lead(10);
  const range = await begin();
  node.accepts = false;

  expect([await range.renew(5, false), await range.renew(5, false)]).toEqual([false, false]);
  expect([records, range.nextMs]).toEqual([[[10], [10]], 0]);
});

test("early starts go round the range", async () => {
  const { begin, records, node } = await lead(80, 90);
  const range = await begin();
  node.accepts = false;

  for (let turn = 0; turn < 3; turn++) await range.renew(1, true);

  expect(records).toEqual([[80], [90], [80]]);
});

test.each([
  [["80"], [[80], [80]], 3],
  [
    ["80", "90"],
    [
      [80, 90],
      [80, 90],
    ],
    2,
  ],
])(
  "the retries of the destroyed scopes %j are renewed, also after a refusal",
  async (scopes, expected, reads) => {
    const { begin, records, node, time, read } = await lead(80, 90);
    const range = await begin();
    node.accepts = false;

    const renewed = range.renewDestroyed((scope = "") => scopes.includes(scope));
    await time.pass(49);
    node.accepts = true;
    await Promise.all([time.pass(1), renewed]);

    expect(records).toEqual(expected);
    expect(read).toHaveBeenCalledTimes(reads);
  },
);

test("a failed read is the leader's error", async () => {
  const { begin, read, onError } = await lead(10);
  const range = await begin();
  read.mockRejectedValue("disk");

  expect(await range.renew(1, false)).toBe(false);
  await range.renewDestroyed(() => true);

  expect(onError.mock.calls).toEqual([["disk"], ["disk"]]);
});

test("the range of a paused service is offered when it resumes", async () => {
  const { task, begin, node, offered } = await lead(10);
  node.paused = { released: new Set(["Other"]) };
  expect(await begin()).toBeUndefined();

  node.paused = { released: new Set(["Service"]) };
  task.onResume();

  expect(offered.size).toBe(1);
});

test("a range that fills again gets a new reader", async () => {
  const { begin, queue } = await lead(10);
  const first = await begin();
  await first.renew(1, true);

  await queue(90);

  expect((await begin()).nextMs).toBe(90);
});

test.each([false, true])(
  "an ended leadership offers nothing (it had its counts: %s)",
  async (hasBegun) => {
    const { task, begin, queue } = await lead(10);
    const range = hasBegun ? await begin() : { count: 0 };

    task.close();
    await queue(11);

    expect([await begin(), range.count]).toEqual([undefined, 0]);
  },
);

test("a record that is undone changes no count, and a deleted call leaves its range", async () => {
  const { begin, store } = await lead(10, 11);
  const range = await begin();
  store.invocations.delete(local("10"));
  store.rollBackRecord();

  store.invocations.delete(local("11"));
  store.commitRecord(store.appliedIndex + 1);

  expect(range.count).toBe(1);
});
