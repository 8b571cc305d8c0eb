// What a schedule does when its time has come, while earlier runs are at work, and after failures.
import { describe, expect, test } from "vitest";
import {
  type InvocationId,
  type ResolvedScheduleCallee,
  SCHEDULE_RESULT_TYPE,
  type ScheduleDefinition,
  type ScheduleStatus,
  scheduleWakeTimeOf,
} from "#core/model/index";
import { effectsOf, repliesOf, TestPartition } from "#fixtures/partition";
import {
  command,
  END,
  KEPT,
  local,
  output,
  PIN,
  requestId,
  schedule,
  target,
} from "#fixtures/partition-commands";

const ID = local("schedule");
const FIRST_MS = 2_000_000;
const callee = { target: { ...target(), key: "{due}", service: "S" }, retention: KEPT };

/** A schedule with a first due time, and a partition that has come to it. */
async function begin(
  change: Partial<ScheduleDefinition> = {},
  isLocal?: (id: InvocationId) => boolean,
): Promise<TestPartition> {
  const partition = await TestPartition.open(undefined, undefined, isLocal);
  const definition = schedule("report", change);
  const next = { dueMs: FIRST_MS, wakeMs: FIRST_MS };
  const put = { kind: "put-schedule", scheduleId: ID, definition, next } as const;
  await partition.apply({ ...put, expected: 0, requestId: requestId(1) });
  partition.nowMs = FIRST_MS;
  return partition;
}

async function read(partition: TestPartition): Promise<ScheduleStatus> {
  const status = await partition.read((state) => state.schedules.get(ID));
  if (status === undefined) throw new Error("there is no schedule");
  return status;
}

/** The next due time comes; another follows a minute later. */
async function fire(
  partition: TestPartition,
  change: { readonly callee?: ResolvedScheduleCallee | undefined } = {},
) {
  const { next, incarnation } = await read(partition);
  if (next === undefined) throw new Error("nothing is due");
  partition.nowMs = Math.max(partition.nowMs, next.wakeMs);
  const later = { dueMs: next.dueMs + 60_000, wakeMs: next.dueMs + 60_000 };
  const turn = {
    scheduleId: ID,
    incarnation,
    wakeMs: next.wakeMs,
    callee,
    firings: [{ dueMs: next.dueMs, cause: "time" }],
    missed: undefined,
    next: later,
    backfill: undefined,
    ...change,
  } as const;
  const effects = await partition.apply({ kind: "fire-schedules", turns: [turn] });
  return { turn, effects };
}

/** Ids of the calls that were made, wherever they went. */
async function running(partition: TestPartition): Promise<readonly InvocationId[]> {
  return (await read(partition)).running.map(({ invocationId }) => invocationId);
}

/** What the partition of the callee says when a call ends. */
async function finish(partition: TestPartition, number: number, isFailed = false) {
  const { incarnation } = await read(partition);
  const failure = { code: 500, message: "no", metadata: undefined, stacktrace: undefined };
  const result = isFailed ? ({ kind: "failure", failure } as const) : ({ kind: "void" } as const);
  const message = {
    kind: "complete",
    targetId: ID,
    completionId: number,
    notificationType: SCHEDULE_RESULT_TYPE,
    result,
    incarnation,
  } as const;
  const sequence = partition.store.appliedIndex + 1;
  return partition.apply({ kind: "deliver", producer: 9, items: [{ sequence, message }] });
}

describe("a due time", () => {
  test("calls once, under an id that follows from it, however often it is proposed", async () => {
    const partition = await begin();
    const { turn, effects } = await fire(partition);
    const repeated = await partition.apply({ kind: "fire-schedules", turns: [turn] });

    const [sent] = effectsOf(effects, "enqueue-outbox");
    expect(sent?.message).toMatchObject({
      kind: "invoke",
      request: {
        id: (await running(partition))[0],
        target: { key: "1970-01-01T00:33:20.000Z" },
        idempotencyKey: "schedule/report/1970-01-01T00:33:20.000Z",
        headers: [
          ["a", "b"],
          ["stet-schedule", "report"],
          ["stet-due", "1970-01-01T00:33:20.000Z"],
        ],
      },
    });
    expect(payloadOf(sent?.message)).toBe('{"due":"1970-01-01T00:33:20.000Z"}');
    expect(repeated).toEqual([]);
    expect(effectsOf(effects, "set-timer")).toHaveLength(1);
  });

  test("that had no success is told for longer than others", async () => {
    const partition = await begin();
    for (let number = 1; number <= 30; number++) {
      await fire(partition);
      await finish(partition, number, number === 2);
    }
    const { results } = await read(partition);
    const outcomes = [...Array(10).fill("succeeded"), "failed"];
    expect(results.map(({ outcome }) => outcome)).toEqual(outcomes);
  });

  test("notes what became of the call, and forgets all but the last ten", async () => {
    const partition = await begin();
    for (let number = 1; number <= 12; number++) {
      await fire(partition);
      await finish(partition, number, number === 12);
    }
    const { results, running: open, callCount } = await read(partition);
    expect(results.map(({ outcome }) => outcome)).toEqual([
      "failed",
      ...Array(9).fill("succeeded"),
    ]);
    expect(results[0]).toMatchObject({ reason: "[500] no", dueMs: FIRST_MS + 11 * 60_000 });
    expect({ open, callCount }).toEqual({ open: [], callCount: 12 });
  });

  test("is called for once, also by a later schedule of that name", async () => {
    const here = { target: { ...target(), key: undefined }, retention: KEPT };
    const partition = await begin({}, () => true);
    const first = await fire(partition, { callee: here });
    const [id] = await running(partition);
    await partition.attempt(id as InvocationId, PIN, output(), END);
    // What has ended leaves memory.
    await partition.flush();

    const of = { scheduleId: ID, requestId: undefined } as const;
    await partition.apply({ kind: "change-schedule", ...of, change: { kind: "delete" } });
    // As if a clock had been set back.
    const next = { dueMs: FIRST_MS, wakeMs: FIRST_MS };
    const definition = schedule("report");
    await partition.apply({ kind: "put-schedule", ...of, definition, next, expected: undefined });
    const again = await fire(partition, { callee: here });
    const later = await fire(partition, { callee: here });

    const invoked = [first, again, later].map(({ effects }) => effectsOf(effects, "invoke").length);
    expect(invoked).toEqual([1, 0, 1]);
    const { results } = await read(partition);
    expect(results.at(-1)).toMatchObject({ invocationId: id, outcome: "succeeded" });
  });

  test("fails when there is no such handler", async () => {
    const partition = await begin();
    const { effects } = await fire(partition, { callee: undefined });
    expect(effectsOf(effects, "schedule-stopped")).toMatchObject([{ problem: "no-handler" }]);
    const { results } = await read(partition);
    expect(results[0]).toMatchObject({
      outcome: "failed",
      reason: "there is no handler Service/handle",
    });
    const again = await fire(partition);
    expect(effectsOf(again.effects, "schedule-stopped")).toMatchObject([{ problem: undefined }]);
  });

  test("fails when the service requires a scope that the schedule lacks", async () => {
    const partition = await begin();
    const { effects } = await fire(partition, { callee: { ...callee, lacksScope: true } });
    expect(effectsOf(effects, "schedule-stopped")).toMatchObject([{ problem: "no-handler" }]);
    expect(await read(partition)).toMatchObject({
      running: [],
      results: [{ outcome: "failed", reason: "the service S requires a scope (stet.scope)" }],
    });
  });

  test("is the last one when the schedule has made all its calls", async () => {
    const partition = await begin({ callsMax: 2 });
    await fire(partition);
    expect((await read(partition)).next).toBeDefined();
    await finish(partition, 1);
    await fire(partition);
    expect((await read(partition)).next).toBeUndefined();
  });
});

describe("while a run is at work, the next due times", () => {
  /** Three due times before the first run ends. */
  async function overlap(rule: ScheduleDefinition["overlap"]) {
    const partition = await begin({ overlap: rule });
    const first = await fire(partition);
    await fire(partition);
    const third = await fire(partition);
    return { partition, first, third };
  }

  test("are left out by skip", async () => {
    const { partition } = await overlap("skip");
    const { results, callCount, waiting } = await read(partition);
    const [id] = await running(partition);
    const times = { dueMs: FIRST_MS + 60_000, untilMs: FIRST_MS + 120_000 };
    expect(results).toMatchObject([
      { outcome: "skipped", reason: `${id} has not ended`, ...times },
    ]);
    expect({ callCount, waiting }).toEqual({ callCount: 1, waiting: [] });
  });

  test("wait by queue-one, but for the second", async () => {
    const { partition } = await overlap("queue-one");
    expect((await read(partition)).waiting).toHaveLength(1);
    await finish(partition, 1);
    const { results, callCount, waiting } = await read(partition);
    expect(results.map(({ outcome }) => outcome)).toEqual(["succeeded", "skipped"]);
    expect({ callCount, waiting }).toEqual({ callCount: 2, waiting: [] });
  });

  test("wait all by queue-all, and run one after the other", async () => {
    const { partition } = await overlap("queue-all");
    expect((await read(partition)).waiting).toHaveLength(2);
    await finish(partition, 1);
    expect(await running(partition)).toHaveLength(1);
    await finish(partition, 2);
    await finish(partition, 3);
    expect((await read(partition)).results.map(({ dueMs }) => dueMs - FIRST_MS)).toEqual([
      120_000, 60_000, 0,
    ]);
  });

  test("end what runs by cancel, and only the last of them follows", async () => {
    const { partition, first, third } = await overlap("cancel");
    const [called] = effectsOf(first.effects, "enqueue-outbox");
    const [cancelled] = effectsOf(third.effects, "enqueue-outbox");
    const id = called?.message.kind === "invoke" ? called.message.request.id : undefined;
    expect(cancelled?.message).toMatchObject({ kind: "signal", targetId: id, signal: 1 });
    await finish(partition, 1, true);
    const { running: open } = await read(partition);
    expect(open.map(({ dueMs }) => dueMs)).toEqual([FIRST_MS + 120_000]);
  });

  test("call all the same by allow", async () => {
    const { partition } = await overlap("allow");
    expect(await running(partition)).toHaveLength(3);
  });
});

describe("calls for the past", () => {
  /** A call for the past is at work, and two more of them are to follow. */
  async function beginPast(change: Partial<ScheduleDefinition> = {}) {
    const partition = await begin(change);
    const { nowMs } = partition;
    const backfill = { dueMs: 1_000, wakeMs: nowMs, endMs: 3_000, everyMs: 10, later: [] };
    const asked = { kind: "change-schedule", scheduleId: ID, requestId: undefined } as const;
    await partition.apply({ ...asked, change: { kind: "backfill", backfill } });
    const { next, incarnation } = await read(partition);
    const later = next && { dueMs: next.dueMs + 60_000, wakeMs: next.wakeMs + 60_000 };
    const turn = { scheduleId: ID, incarnation, callee, missed: undefined, next: later };
    const firings = [{ dueMs: 1_000, cause: "backfill" }] as const;
    const following = { ...backfill, dueMs: 2_000, wakeMs: nowMs + 10 };
    const first = { ...turn, wakeMs: nowMs, firings, backfill: following };
    await partition.apply({ kind: "fire-schedules", turns: [first] });
    return partition;
  }

  test("wait for each other, and none is left out", async () => {
    const partition = await beginPast();
    const { next } = await read(partition);
    expect(scheduleWakeTimeOf(await read(partition))).toBe(next?.wakeMs);
    partition.nowMs += 1_000;
    const effects = await finish(partition, 1);
    expect(effectsOf(effects, "set-timer")).toMatchObject([{ timer: { timeMs: FIRST_MS + 10 } }]);
  });

  test.each(["skip", "cancel"] as const)("keep no due time from its call: %s", async (overlap) => {
    const partition = await beginPast({ overlap });
    await fire(partition);
    expect(await read(partition)).toMatchObject({ waiting: [{ cause: "time" }], results: [] });
    await finish(partition, 1);
    expect((await read(partition)).running).toMatchObject([{ cause: "time" }]);
  });
});

describe("a schedule", () => {
  test("pauses after failures in a row, says so, and goes on when it is resumed", async () => {
    const partition = await begin({ failuresMax: 2 });
    for (const number of [1, 2, 3]) {
      await fire(partition);
      const effects = await finish(partition, number, number !== 1);
      const stopped = effectsOf(effects, "schedule-stopped");
      expect(stopped).toEqual(
        number === 3 ? [{ kind: "schedule-stopped", name: "report", problem: "stopped" }] : [],
      );
    }
    expect((await read(partition)).pause?.reason).toBe("failures");
    const next = { dueMs: partition.nowMs + 60_000, wakeMs: partition.nowMs + 60_000 };
    const change = { kind: "resume", next } as const;
    const resume = { kind: "change-schedule", scheduleId: ID, requestId: undefined } as const;
    const effects = await partition.apply({ ...resume, change });
    expect(effects).toContainEqual({
      kind: "schedule-stopped",
      name: "report",
      problem: undefined,
    });
    await fire(partition);
    expect(await running(partition)).toHaveLength(1);
  });

  test("tells which times have passed while it was paused", async () => {
    const partition = await begin();
    const asked = { kind: "change-schedule", scheduleId: ID, requestId: undefined } as const;
    await partition.apply({ ...asked, change: { kind: "pause" } });
    const missed = { dueMs: FIRST_MS + 1, untilMs: FIRST_MS + 2 };
    await partition.apply({ ...asked, change: { kind: "resume", next: undefined, missed } });
    const reason = "it was paused since 1970-01-01T00:33:20.000Z";
    expect((await read(partition)).results).toMatchObject([{ ...missed, reason }]);
  });

  test("is in memory only when its time is near", async () => {
    const partition = await begin();
    await partition.flush();
    expect(() => partition.store.schedules.get(ID)).toThrow();
    // The next one is due a minute later.
    await fire(partition);
    await finish(partition, 1);
    await partition.flush();
    expect(partition.store.schedules.get(ID)).toBeDefined();
  });

  test("that is deleted leaves nothing, and its runs go on", async () => {
    const partition = await begin();
    await fire(partition);
    const asked = { kind: "change-schedule", scheduleId: ID, requestId: requestId(2) } as const;
    const effects = await partition.apply({ ...asked, change: { kind: "delete" } });
    expect(repliesOf(effects)).toEqual([{ kind: "done" }]);
    const tables = await partition.tables();
    expect(await tables.timers(undefined, 10)).toEqual([]);
    for await (const left of tables.schedules()) expect(left).toBeUndefined();
  });

  test("takes no results of an earlier one of its name", async () => {
    const partition = await begin();
    await fire(partition);
    const { incarnation } = await read(partition);
    const of = { scheduleId: ID, requestId: undefined } as const;
    await partition.apply({ kind: "change-schedule", ...of, change: { kind: "delete" } });
    const next = { dueMs: partition.nowMs + 1, wakeMs: partition.nowMs + 1 };
    const definition = schedule("report");
    await partition.apply({ kind: "put-schedule", ...of, definition, next, expected: undefined });
    await fire(partition);
    const message = {
      kind: "complete",
      targetId: ID,
      completionId: 1,
      notificationType: SCHEDULE_RESULT_TYPE,
      result: { kind: "void" },
      incarnation,
    } as const;
    await partition.apply({ kind: "deliver", producer: 9, items: [{ sequence: 1, message }] });
    expect((await read(partition)).results).toEqual([]);
  });

  test("is replaced only by who has seen it as it is", async () => {
    const partition = await begin();
    const { revision } = await read(partition);
    const put = { kind: "put-schedule", scheduleId: ID, next: undefined } as const;
    const replies = [];
    for (const expected of [0, revision, revision]) {
      const definition = schedule("report", { jitterMs: 5 });
      const asked = { ...put, definition, expected, requestId: requestId(3) };
      replies.push(...repliesOf(await partition.apply(asked)));
    }
    const differs = { kind: "schedule-refused", reason: "differs" };
    expect(replies).toEqual([differs, { kind: "done" }, differs]);
  });

  test("calls a handler of its own partition in the same record", async () => {
    const partition = await begin();
    const here = { ...target(), service: "S", key: undefined };
    await fire(partition);
    const [id] = await running(partition);
    expect(id).toBeDefined();
    const asked = { kind: "change-schedule", scheduleId: ID, requestId: requestId(4) } as const;
    await finish(partition, 1);
    const change = { kind: "trigger", callee: { target: here, retention: KEPT } } as const;
    const [reply] = repliesOf(await partition.apply({ ...asked, change }));
    expect(reply).toMatchObject({ kind: "submitted", status: "accepted" });
    await partition.attempt(
      id as InvocationId,
      PIN,
      command({ kind: "record-only" }),
      output(),
      END,
    );
  });
});

function payloadOf(message: unknown): string {
  const { request } = message as { readonly request: { readonly payload: Uint8Array } };
  return Buffer.from(request.payload).toString();
}
