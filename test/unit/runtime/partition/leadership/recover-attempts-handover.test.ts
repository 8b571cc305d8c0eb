// Method: the store is real and has one running call. The test plays the invoker and the peers.
import { expect, test, vi } from "vitest";
import type { AttemptEvent } from "#core/model/index";
import { ASK } from "#fixtures/limit-events";
import { START_MS, TestPartition } from "#fixtures/partition";
import { invoke, local, PIN, queuedFailure, run } from "#fixtures/partition-commands";
import {
  type AttemptRecoveryContext,
  completePause,
  recoverAttempts,
  startAttemptsLeftInStore,
} from "#runtime/partition/leadership/recover-attempts";
import { stub } from "../../../stub.ts";
import { virtualTime } from "../../../virtual-time.ts";

const id = local("a");
const STEP = [PIN, run(1)];

function failedUntil(dueAtMs: number) {
  const event = queuedFailure(dueAtMs) as Extract<AttemptEvent, { kind: "fail-attempt" }>;
  return stub<AttemptEvent>({ ...event, retry: { ...event.retry, isQueued: false } });
}

async function lead(events: readonly AttemptEvent[], given = {}) {
  const [partition, time] = [await TestPartition.open(), virtualTime()];
  await partition.apply(invoke(id));
  await partition.attempt(id, ...events);
  const tables = await partition.tables();
  const node = {
    nowMs: START_MS,
    isClosed: false,
    isListed: false,
    awaitedStepMs: undefined,
    isLimited: false,
    isInherited: true,
    isInInvoker: false,
    hasPause: false,
    wantsMore: true,
    grant: undefined,
    encryption: undefined,
    ...given,
  };
  const stored = {
    setReader: vi.fn(),
    hasNewQueue: vi.fn(),
    beginPass: vi.fn(),
    endPass: vi.fn(),
    wantsMore: () => node.wantsMore,
  };
  const invoker = { invoke: vi.fn(), has: () => node.isInInvoker, stored };
  const [fence, flush] = [vi.fn(), vi.fn()];
  const recovery = stub<AttemptRecoveryContext>({
    services: {
      clock: { ...time, nowMs: () => node.nowMs },
      scheduler: time,
      random: { nextBelow: () => 0 },
      invoker,
      tables: () => tables,
      flush,
      encryption: () => node.encryption,
    },
    store: partition.store,
    leader: { isLimited: () => node.isLimited, report: vi.fn() },
    elsewhere: {
      whenKnown: vi.fn(),
      has: () => node.isListed,
      awaitedStepMs: node.awaitedStepMs,
      isAwaited: () => node.awaitedStepMs !== undefined,
      nextRound: () => new Promise<void>((done) => time.after(50, done)),
    },
    reports: { isInherited: () => node.isInherited, hasPause: () => node.hasPause, fence },
    unusedGrants: { take: () => node.grant },
    doubtful: new Set(),
    deferred: new Set(),
    includes: () => true,
    isClosed: () => node.isClosed,
  });
  const started = () => invoker.invoke.mock.calls.map(([, handover]) => handover);
  function scan(ms = 1_000) {
    void startAttemptsLeftInStore(recovery);
    return time.pass(ms);
  }
  return {
    scan,
    invoker,
    recovery,
    node,
    stored,
    fence,
    flush,
    started,
    tables,
    partition,
    pass: time.pass,
  };
}

test.each([
  ["a step of 3 s", 0, STEP, 3_000, 3_000],
  ["a younger step", 1, STEP, 2_999, 3_000],
  ["a step from the future", 0, STEP, -5, 0],
  ["no step", 1, [PIN], 0, 0],
  ["a step that backs off", 1, [...STEP, failedUntil(START_MS + 1)], 0, 0],
  ["a step whose retry is due", 0, [...STEP, failedUntil(START_MS)], 0, 0],
])(
  "while a node is awaited, a call with %s gets %i starts",
  async (_, count, events, ageMs, awaitedStepMs) => {
    const { recovery, node, started, pass } = await lead(events, {
      nowMs: START_MS + ageMs,
      awaitedStepMs,
    });

    await recoverAttempts(recovery);
    expect(started()).toHaveLength(count);
    node.awaitedStepMs = undefined;
    await pass(50);

    expect([
      started().length,
      recovery.doubtful.size,
      recovery.deferred.size,
      vi.getTimerCount(),
    ]).toEqual([1, 0, 0, 0]);
  },
);

test.each([
  [{ isLimited: false }, STEP, { mustAsk: false }, 0],
  [{}, STEP, { mustAsk: true }, 1],
  [{}, [PIN], { mustAsk: true }, 0],
  [{ isInherited: false }, STEP, { mustAsk: true }, 0],
  [{ grant: "unused" }, STEP, { grant: "unused" }, 0],
])(
  "lost steps are fenced before a request to the limits (%j, %#)",
  async (given, events, handover, count) => {
    const { recovery, started, fence } = await lead(events, { isLimited: true, ...given });

    await recoverAttempts(recovery);

    expect(started()).toMatchObject([handover]);
    expect(fence.mock.calls).toEqual(
      Array(count).fill([id, { token: 1, inherited: { openSteps: 1 } }]),
    );
  },
);

test.each([
  [[failedUntil(5)], [{ retry: "plain" }]],
  [[PIN], [{ retry: undefined }]],
  [[queuedFailure(5)], []],
])(
  "a retry is handed over decrypted, unless it waits in the table (%#)",
  async (events, handovers) => {
    const { recovery, started } = await lead(events, {
      encryption: { decryptor: { retry: () => "plain" } },
    });

    await recoverAttempts(recovery);

    expect(started()).toMatchObject(handovers);
  },
);

test("a scan waits for the invoker's capacity, and a grant reads its call at once", async () => {
  const { scan, node, stored, flush, started, pass } = await lead(STEP);
  flush.mockImplementation(() => Object.assign(node, { wantsMore: false }));
  await scan();

  stored.setReader.mock.lastCall?.[1](id);
  node.wantsMore = true;
  await pass(1_000);

  expect(started()).toMatchObject([{ isGranted: true }, { isFromPass: true }]);
});

test.each([
  [{ isInInvoker: true }, 1],
  [{ isClosed: true }, 0],
])("a scan does not wait for capacity with %j", async (change, passes) => {
  const { scan, node, stored, started, partition } = await lead(STEP);
  vi.spyOn(partition.store, "trim").mockImplementation(
    () => void Object.assign(node, { wantsMore: false }, change),
  );

  await scan();

  expect([started(), stored.endPass.mock.calls.length, vi.getTimerCount()]).toEqual([
    [],
    passes,
    0,
  ]);
});

test.each([
  [false, 1],
  [true, 2],
])(
  "only a scan that has put many calls back delays the next (taken: %s)",
  async (isTaken, passes) => {
    const { scan, node, stored, tables, invoker } = await lead(STEP);
    vi.spyOn(tables, "runningAfter").mockResolvedValueOnce(Array(201).fill({ id }));
    invoker.invoke.mockImplementation(() => Object.assign(node, { isInInvoker: isTaken }));
    stored.endPass.mockReturnValueOnce(true);

    await scan(200);

    expect(stored.beginPass).toHaveBeenCalledTimes(passes);
  },
);

test("a call that runs elsewhere starts once, however many scans have met it", async () => {
  const { scan, node, started, pass } = await lead(STEP, { isListed: true });
  await scan();
  await scan();

  node.isListed = false;
  await pass(50);

  expect(started()).toHaveLength(1);
});

test.each([0, 1])(
  "a leadership that ends after %i pages touches its store no more",
  async (pages) => {
    const { scan, node, stored, flush, tables, partition } = await lead(STEP);
    const close = () => Object.assign(node, { isClosed: true });
    const touches = [
      vi.spyOn(partition.store, "trim"),
      vi.spyOn(partition.store, "readStored"),
      stored.endPass,
    ];
    const readPage = vi.spyOn(tables, "runningAfter").mockImplementation(async () => close() && []);
    if (pages === 0) flush.mockImplementation(close);

    await scan();
    stored.setReader.mock.lastCall?.[1](id);

    expect(readPage).toHaveBeenCalledTimes(pages);
    for (const touch of touches) expect(touch).not.toHaveBeenCalled();
  },
);

test("a scan goes on behind a page of queued retries and calls that have ended", async () => {
  const { recovery, tables, started } = await lead([PIN], { awaitedStepMs: 0 });
  vi.spyOn(tables, "runningAfter").mockResolvedValueOnce([
    { id: local("0"), isQueued: false },
    { id: local("1"), isQueued: true },
  ]);

  await recoverAttempts(recovery);

  expect(started()).toMatchObject([{ invocationId: id }]);
});

test("a call with claims asks its limits, also if no rule names its scope", async () => {
  const { recovery, stored, started } = await lead([PIN, ASK]);
  Object.assign(stored, { isOwnGrant: () => false });

  await recoverAttempts(recovery);

  expect(started()).toMatchObject([{ mustAsk: true }]);
});

test("recovery reads nothing before the peers have answered", async () => {
  const { recovery, started, pass } = await lead([PIN]);
  vi.mocked(recovery.elsewhere.whenKnown).mockReturnValue(new Promise(() => {}));

  void recoverAttempts(recovery);
  await pass(1_000);

  expect(started()).toEqual([]);
});

test.each([
  [{}, 1, 1],
  [{ isListed: true }, 0, 1],
  [{ awaitedStepMs: 3_000 }, 0, 1],
  [{ isInInvoker: true }, 0, 0],
  [{ isClosed: true, isListed: true }, 0, 0],
])("a pause is complete once no attempt can be left: %j", async (given, atOnce, later) => {
  const { recovery, node, partition, started, pass } = await lead(STEP, given);
  await partition.apply(stub({ kind: "pause-invocation", invocationId: id, afterStep: true }));

  void completePause({ ...recovery, includes: () => false }, id);
  await pass(100);
  expect(recovery.leader.report).toHaveBeenCalledTimes(atOnce);
  Object.assign(node, { isListed: false, awaitedStepMs: undefined });
  await pass(50);

  expect(recovery.leader.report).toHaveBeenCalledTimes(later);
  expect([started(), vi.getTimerCount()]).toEqual([[], 0]);
});

test("no attempt starts while the report of a withdrawn pause is on its way", async () => {
  const { scan, started } = await lead(STEP, { hasPause: true });

  await scan();

  expect(started()).toEqual([]);
});

test("a pause that was withdrawn starts nothing, and none outlasts its leader", async () => {
  const { recovery, node, started } = await lead(STEP);

  await completePause({ ...recovery, includes: () => false }, id);
  Object.assign(node, { isClosed: true, isListed: true });
  void completePause(recovery, id);

  expect([started(), vi.getTimerCount()]).toEqual([[], 0]);
});

test.each([
  [{ grant: "unused" }, true],
  [{}, undefined],
])("a pause refunds only a grant that is known to be unused: %j", async (given, neverStarted) => {
  const { recovery, partition } = await lead(STEP, given);
  await partition.apply(stub({ kind: "pause-invocation", invocationId: id, afterStep: true }));

  await completePause(recovery, id);

  expect(vi.mocked(recovery.leader.report).mock.lastCall?.[2]).toEqual([
    { kind: "pause", isAskedFor: true, neverStarted },
  ]);
});
