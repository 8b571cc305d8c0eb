// The ids of events: the same in a restored partition that does the same again, and otherwise new.
import { describe, expect, test } from "vitest";
import { mergePartitionMetadata } from "#backup/resize/merge-metadata";
import {
  type AttemptEvent,
  eventTargetOf,
  type FiringCause,
  failureOf,
  type InvocationId,
  type InvocationRequest,
  keyedPartitionKey,
  partitionKeyOf,
  type ResolvedCall,
  type Retention,
} from "#core/model/index";
import { coordinatorIdOf } from "#core/state-machine/flow-control/tickets";
import type { PartitionRule } from "#core/state-machine/index";
import { limitRule } from "#fixtures/limit-partitions";
import { effectsOf, TestPartition } from "#fixtures/partition";
import {
  bytes,
  callOf,
  command,
  END,
  eventRule,
  invoke,
  isLocalId,
  KEPT,
  local,
  NOT_KEPT,
  output,
  remote,
  request,
  run,
  runResult,
  schedule,
  target,
  workflowTarget,
} from "#fixtures/partition-commands";
import { ingest } from "#fixtures/partition-producers";
import { preloadReferencedRows } from "#runtime/partition/named-rows";
import { INITIAL_METADATA } from "#runtime/partition-store/metadata/partition-metadata";

const DAY_MS = KEPT.completionMs;
const ONE = local("one");
const LINEAGES = { kind: "lineage" } as PartitionRule;
const RULES = [eventRule({ name: "first" }), eventRule({ name: "second" }), LINEAGES];
const KEYED = { idempotencyKey: "k" };
let mintedCount = 0;

/** As a leader mints it: another one each time. */
const minted = () => local(`minted ${++mintedCount}`);

async function open(isLocal = isLocalId): Promise<TestPartition> {
  const partition = await TestPartition.open(undefined, undefined, isLocal);
  partition.nowMs = 100 * DAY_MS;
  await partition.apply({ kind: "update-rules", rules: RULES });
  return partition;
}

function sendOf(call: ResolvedCall, completionId: number): AttemptEvent {
  const ids = { invocationIdCompletionId: completionId, invokeTimeMs: 0 };
  return command({ kind: "one-way-call", call, ...ids });
}

function event(completionId: number, text = "paid"): AttemptEvent {
  const call = callOf(remote(`event ${++mintedCount}`), eventTargetOf("hooks", "k"));
  return sendOf({ ...call, payload: bytes(text) }, completionId);
}

function idsOf({ records }: TestPartition): InvocationId[] {
  const messages = records.flatMap(({ effects }) => effectsOf(effects, "enqueue-outbox"));
  return messages.flatMap(({ message }) => (message.kind === "invoke" ? message.request.id : []));
}

/** Sends two equal events, and ends under two rules: four ids. */
const finish = (partition: TestPartition, id: InvocationId) =>
  partition.attempt(id, event(1), event(2), output(), END);

type Step = (partition: TestPartition, isRepeat: boolean) => Promise<unknown>;

/** Ids of the events after the moment, in the original and in a copy that is some minutes late. */
async function twice(after: Step, before?: Step, isLocal = isLocalId) {
  const found: InvocationId[][] = [];
  for (const isRepeat of [false, true]) {
    const partition = await open(isLocal);
    await before?.(partition, isRepeat);
    if (isRepeat) {
      partition.nowMs += 300_000;
      await partition.apply(invoke(minted(), { target: workflowTarget("other") }));
    }
    await after(partition, isRepeat);
    found.push(idsOf(partition));
  }
  const [first = [], repeat = []] = found;
  return { first, repeat, distinct: new Set([...first, ...repeat]).size };
}

async function runOnce(partition: TestPartition, change: Partial<InvocationRequest>) {
  await partition.apply(invoke(ONE, change));
  await finish(partition, ONE);
}

async function ingestOnce(partition: TestPartition, batch: object = {}) {
  const id = minted();
  await partition.apply(ingest([], { calls: [{ offset: 7, request: fromSource(id) }], ...batch }));
  await finish(partition, id);
  return id;
}

function fromSource(id: InvocationId): InvocationRequest {
  return request(id, { invokedBy: { kind: "subscription", subscriptionId: "sub_1" } });
}

const SCHEDULE = local("schedule");
const DUE_MS = 100 * DAY_MS + 1_000;

async function putSchedule(partition: TestPartition): Promise<void> {
  const next = { dueMs: DUE_MS, wakeMs: DUE_MS };
  const put = { scheduleId: SCHEDULE, definition: schedule("report"), next, expected: 0 };
  await partition.apply({ kind: "put-schedule", ...put, requestId: undefined });
}

async function fire(
  partition: TestPartition,
  { dueMs = DUE_MS, cause = "time" as FiringCause, retention = KEPT as Retention } = {},
): Promise<InvocationId> {
  const read = () => partition.read((state) => state.schedules.get(SCHEDULE));
  const { incarnation = 0, next } = (await read()) ?? {};
  const wakeMs = next?.wakeMs ?? 0;
  partition.nowMs = Math.max(partition.nowMs, dueMs);
  const turn = {
    ...{ scheduleId: SCHEDULE, incarnation, wakeMs, missed: undefined, backfill: undefined },
    callee: { target: target(), retention },
    firings: [{ dueMs, cause }],
    next: { dueMs: wakeMs + 1, wakeMs: wakeMs + 1 },
  };
  await partition.apply({ kind: "fire-schedules", turns: [turn] });
  const id = (await read())?.running[0]?.invocationId as InvocationId;
  await partition.attempt(id, event(1), event(2), output(), END);
  return id;
}

/** The calls of the schedule stay here, and events leave. */
const withSchedule = (id: InvocationId) =>
  isLocalId(id) || partitionKeyOf(id) === keyedPartitionKey("report");

const purge = (partition: TestPartition, invocationId: InvocationId) =>
  partition.apply({ kind: "purge-invocation", invocationId, requestId: undefined });

async function expire(partition: TestPartition, invocationId: InvocationId): Promise<void> {
  partition.nowMs += DAY_MS;
  const expiry = { kind: "completion", invocationId, timeMs: partition.nowMs } as const;
  await partition.apply({ kind: "purge-expired", expiries: [expiry] });
  expect(await partition.status(invocationId)).toBe("free");
}

describe("a repeat has the ids of the first", () => {
  const expectRepeat = (
    { first, repeat, distinct }: Awaited<ReturnType<typeof twice>>,
    count = 4,
  ) =>
    expect({ repeat, distinct, count: first.length }).toEqual({
      repeat: first,
      distinct: count,
      count,
    });

  test("of an invocation that was under way, whenever its results arrive", async () => {
    const after: Step = (partition, isRepeat) => {
      const steps = isRepeat ? [event(1), runResult(9)] : [runResult(9), event(1)];
      return partition.attempt(ONE, run(9), ...steps, event(2), output(), END);
    };
    expectRepeat(await twice(after, (partition) => partition.apply(invoke(ONE))));
  });

  test("of the callees of its callees, which have other ids", async () => {
    const after: Step = async (partition) => {
      const [child, left, right] = [minted(), minted(), minted()];
      await partition.attempt(ONE, sendOf(callOf(child), 1));
      await partition.attempt(child, sendOf(callOf(left), 1), sendOf(callOf(right), 2));
      for (const id of [left, right]) await finish(partition, id);
    };
    expectRepeat(await twice(after, (partition) => partition.apply(invoke(ONE))), 8);
  });

  test("of a record that is read again", async () => {
    expectRepeat(await twice((partition) => ingestOnce(partition)));
  });

  test.each([KEPT, NOT_KEPT])("of a due time, with a retention of %o", async (retention) => {
    const after: Step = (partition) => fire(partition, { retention });
    expectRepeat(await twice(after, putSchedule, withSchedule));
  });

  test("of a due time that is made up for after a later one", async () => {
    const after: Step = async (partition, isRepeat) => {
      const late = { cause: "backfill" } as const;
      const later = { dueMs: DUE_MS + 60_000 };
      for (const each of isRepeat ? [later, late] : [{}, later]) await fire(partition, each);
    };
    const { first, repeat } = await twice(after, putSchedule, withSchedule);
    expect(new Set(first).size).toBe(8);
    expect(repeat.toSorted()).toEqual(first.toSorted());
  });

  test.each([KEYED, { target: workflowTarget() }])("of a client's call with %o", async (key) => {
    expectRepeat(await twice((partition) => runOnce(partition, key)));
  });
});

describe("another event has another id", () => {
  const expectNew = async (work: Step, count = 8, isLocal = isLocalId) => {
    const partition = await open(isLocal);
    await work(partition, false);
    const ids = idsOf(partition);
    expect([ids.length, new Set(ids).size]).toEqual([count, count]);
  };

  test.each([
    ["its retention", KEPT, expire],
    ["a purge", KEPT, purge],
    ["an end that is not retained", NOT_KEPT, async () => undefined],
  ] as const)("when a key is used again after %s", (_, retention, free) =>
    expectNew(async (partition) => {
      for (let i = 0; i < 3; i++) {
        await runOnce(partition, { ...KEYED, retention });
        await free(partition, ONE);
      }
    }, 12),
  );

  test("when a key is used again after a purge and a restart", async () => {
    const before = await open();
    await runOnce(before, KEYED);
    await purge(before, ONE);
    await before.flush();
    const after = await before.crash();

    await runOnce(after, KEYED);

    expect(idsOf(after).filter((id) => !idsOf(before).includes(id))).toHaveLength(4);
  });

  test("when a delayed call is cancelled, and its key is used again", () =>
    expectNew(async (partition) => {
      for (let i = 0; i < 2; i++) {
        await partition.apply(invoke(ONE, { ...KEYED, executionTimeMs: 200 * DAY_MS }));
        await partition.apply({ kind: "kill-invocation", invocationId: ONE, requestId: undefined });
      }
    }, 4));

  test("when one record accepts and ends an id twice", () =>
    expectNew(async (partition) => {
      const delayed = request(ONE, { ...KEYED, executionTimeMs: 200 * DAY_MS });
      const accept = { kind: "invoke", request: delayed, sink: undefined } as const;
      const kill = { kind: "kill", targetId: ONE } as const;
      const items = [accept, kill, accept, kill].map((message, i) => ({
        sequence: i + 1,
        message,
      }));
      await partition.apply({ kind: "deliver", producer: 8, items });
    }, 4));

  test("when an invocation is restarted", () =>
    expectNew(async (partition) => {
      const [invocationId, newInvocationId] = [await ingestOnce(partition), minted()];
      await partition.apply({
        ...{ kind: "restart-invocation", invocationId, newInvocationId, requestId: undefined },
        ...{ from: 0, pinChange: { kind: "unpin" }, retention: KEPT },
      });
      await finish(partition, newInvocationId);
    }));

  test.each([{ stream: "1" }, { subscriptionId: "sub_2" }, { epoch: 9 }, { generation: 9 }])(
    "when a record has the same offset, and %o",
    (batch) =>
      expectNew(async (partition) => {
        await ingestOnce(partition);
        await ingestOnce(partition, batch);
      }),
  );

  test.each([
    ["its retention", KEPT, expire],
    ["a purge", KEPT, purge],
    ["an end that is not retained", NOT_KEPT, async () => undefined],
  ] as const)("when a due time is called for again after %s", (_, retention, free) =>
    expectNew(
      async (partition) => {
        await putSchedule(partition);
        await free(partition, await fire(partition, { retention }));
        await fire(partition, { cause: "backfill" });
      },
      8,
      withSchedule,
    ),
  );

  test.each([
    ["sends another body", [event(1, "declined")], [event(1, "approved")], 2],
    ["has another result", [output("no"), END], [output("yes"), END], 4],
    ["fails", [output(""), END], [{ kind: "fail", failure: failureOf(500, "") }], 4],
  ] as const)("when the repeat %s", async (_, first, repeat, distinct) => {
    const after: Step = (partition, isRepeat) =>
      partition.attempt(ONE, ...(isRepeat ? repeat : first));
    const found = await twice(after, (partition) => partition.apply(invoke(ONE)));
    expect(found.distinct).toBe(distinct);
  });
});

test("the sender learns the id that its event has", async () => {
  const partition = await open();
  await partition.apply(invoke(ONE));

  await partition.attempt(ONE, event(1));

  const told = Buffer.from((await partition.entries(ONE)).at(-1)?.body ?? []).toString();
  expect(told).toContain(idsOf(partition)[0]);
});

test("without the rule, nothing is stored, and events keep the ids of their leader", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(ONE, KEYED));

  await partition.attempt(ONE, event(1));

  expect((await partition.invocation(ONE))?.metadata.lineage).toBeUndefined();
  expect(idsOf(partition)).toEqual([remote(`event ${mintedCount}`)]);
});

test("merged partitions keep lineages on, and know the latest purge", () => {
  const sources = [
    { ...INITIAL_METADATA, rules: [LINEAGES], purgedUpToMs: 9 },
    { ...INITIAL_METADATA, rules: RULES, purgedUpToMs: 5 },
  ];

  const { rules, purgedUpToMs } = mergePartitionMetadata(sources, INITIAL_METADATA);

  expect([rules.at(-1), purgedUpToMs]).toEqual([LINEAGES, 9]);
});

test("an event that comes again from a partition that was set back joins the first", async () => {
  const partition = await open();
  const sent = request(ONE, { target: eventTargetOf("hooks", "k") });
  const message = { kind: "invoke", request: sent, sink: undefined } as const;
  await partition.apply({ kind: "deliver", producer: 8, items: [{ sequence: 1, message }] });
  await partition.attempt(ONE, output(), END);
  await partition.flush();
  const restored = await partition.crash();
  const again = { kind: "deliver", producer: 8, items: [{ sequence: 9, message }] } as const;

  await preloadReferencedRows([{ record: { timeMs: 0, command: again } }], restored.store);
  await restored.apply(again);

  expect(await restored.status(ONE)).toBe("completed");
});

test("many events for the sender's own partition cost no more reads than two", async () => {
  const missesOf = async (count: number) => {
    const partition = await open(() => true);
    await partition.apply(invoke(ONE));
    await partition.attempt(ONE, ...Array.from({ length: count }, (_, i) => event(i + 1)));
    return partition.misses;
  };

  expect(await missesOf(100)).toBe(await missesOf(2));
});

test("each refusal of a limit has its own events, since it leaves the key free", async () => {
  const partition = await open((id) => id === ONE || id === coordinatorIdOf("model"));
  const limit = limitRule("model", { concurrency: 0, maxWaiting: 0 });
  await partition.apply({ kind: "update-rules", rules: [limit, ...RULES] });
  const flow = { limit: "model", cost: [] };
  const asked = request(ONE, { ...KEYED, flow });
  for (const sequence of [1, 2]) {
    const message = { kind: "invoke", request: asked, sink: undefined } as const;
    await partition.apply({ kind: "deliver", producer: 40, items: [{ sequence, message }] });
    expect(await partition.status(ONE)).toBe("completed");
  }

  expect(new Set(idsOf(partition)).size).toBe(4);
});
