// No change of a schedule loses a call, or adds one.
import { describe, expect, test } from "vitest";
import {
  SCHEDULE_RESULT_TYPE,
  type ScheduleDefinition,
  type ScheduleStatus,
  scheduleWakeTimeOf,
} from "#core/model/index";
import { effectsOf, TestPartition } from "#fixtures/partition";
import { KEPT, local, schedule, target } from "#fixtures/partition-commands";

const ID = local("schedule");
const DUE_MS = 2_000_000;
const HOUR_MS = 3_600_000;
const calleeOf = (handler: string) =>
  ({ target: { ...target(), service: "S", key: undefined, handler }, retention: KEPT }) as const;
const [callee, other] = [calleeOf("run"), calleeOf("other")];
const of = { scheduleId: ID, requestId: undefined, isStrict: true } as const;
const later = { dueMs: DUE_MS + HOUR_MS, wakeMs: DUE_MS + HOUR_MS };

class Scene {
  readonly partition: TestPartition;

  constructor(partition: TestPartition) {
    this.partition = partition;
  }

  /** A schedule whose first due time has come; a jitter delays it for a while. */
  static async begin(change: Partial<ScheduleDefinition> = {}, jitterMs = 20_000) {
    const scene = new Scene(await TestPartition.open(undefined, undefined, () => false));
    await scene.put(change, { dueMs: DUE_MS, wakeMs: DUE_MS + jitterMs });
    scene.partition.nowMs = DUE_MS + 5_000;
    return scene;
  }

  put(change: Partial<ScheduleDefinition>, next = later) {
    const definition = schedule("report", change);
    const put = { kind: "put-schedule", ...of, definition, next, expected: undefined } as const;
    return this.partition.apply({ ...put, callee: other });
  }

  pause() {
    return this.partition.apply({ kind: "change-schedule", ...of, change: { kind: "pause" } });
  }

  resume() {
    const change = { kind: "resume", next: later, callee } as const;
    return this.partition.apply({ kind: "change-schedule", ...of, change });
  }

  async read(): Promise<ScheduleStatus> {
    const status = await this.partition.read((state) => state.schedules.get(ID));
    if (status === undefined) throw new Error("there is no schedule");
    return status;
  }

  async fire() {
    const status = await this.read();
    const { next, incarnation } = status;
    if (next === undefined) throw new Error("nothing is due");
    this.partition.nowMs = Math.max(this.partition.nowMs, next.wakeMs);
    const turn = {
      scheduleId: ID,
      incarnation,
      wakeMs: scheduleWakeTimeOf(status) ?? 0,
      callee,
    } as const;
    const firings = [{ dueMs: next.dueMs, cause: "time" }] as const;
    const following = { dueMs: next.dueMs + HOUR_MS, wakeMs: next.dueMs + HOUR_MS };
    const rest = { missed: undefined, next: following, backfill: undefined, isStrict: true };
    return this.partition.apply({
      kind: "fire-schedules",
      turns: [{ ...turn, firings, ...rest }],
    });
  }

  async finish(number: number, isFailed = false) {
    const failure = { code: 409, message: "no", metadata: undefined, stacktrace: undefined };
    const message = {
      kind: "complete",
      targetId: ID,
      completionId: number,
      notificationType: SCHEDULE_RESULT_TYPE,
      result: isFailed ? ({ kind: "failure", failure } as const) : ({ kind: "void" } as const),
      incarnation: (await this.read()).incarnation,
    } as const;
    const sequence = this.partition.store.appliedIndex + 1;
    return this.partition.apply({ kind: "deliver", producer: 9, items: [{ sequence, message }] });
  }
}

describe("a due time that has come, and waits for its jitter,", () => {
  test("is called for when the schedule gets other times, and once only", async () => {
    const scene = await Scene.begin();
    const timing = { kind: "interval", everyMs: HOUR_MS, offsetMs: 0 } as const;
    await scene.put({ timing });
    expect(await scene.read()).toMatchObject({ running: [{ dueMs: DUE_MS }], next: later });
    await scene.put({ timing, jitterMs: 2 });
    expect(await scene.read()).toMatchObject({ callCount: 1, next: later });
  });

  test("is due at once when anything else changes, with all that have come since", async () => {
    const scene = await Scene.begin();
    await scene.put({ jitterMs: 1 });
    const next = { dueMs: DUE_MS, wakeMs: scene.partition.nowMs };
    expect(await scene.read()).toMatchObject({ running: [], next });
    await scene.put({ jitterMs: 2 });
    await scene.fire();
    expect(await scene.read()).toMatchObject({ callCount: 1, running: [{ dueMs: DUE_MS }] });
  });

  test("is told as left out by a pause after a long silence, like those behind it", async () => {
    const scene = await Scene.begin();
    scene.partition.nowMs += 2 * HOUR_MS;
    await scene.pause();
    const { pause } = await scene.read();
    scene.partition.nowMs += HOUR_MS;
    await scene.pause();
    await scene.put({ jitterMs: 1 });
    expect(await scene.read()).toMatchObject({ waiting: [], next: { dueMs: DUE_MS }, pause });
  });

  test("waits for the end of a pause", async () => {
    const scene = await Scene.begin();
    await scene.pause();
    await scene.pause();
    await scene.put({ jitterMs: 1 });
    expect(await scene.read()).toMatchObject({ running: [], waiting: [{ dueMs: DUE_MS }] });
    await scene.resume();
    expect(await scene.read()).toMatchObject({ running: [{ dueMs: DUE_MS }], next: later });
  });

  test("stays as it is when a schedule is resumed that is not paused", async () => {
    const scene = await Scene.begin();
    await scene.resume();
    expect((await scene.read()).next?.dueMs).toBe(DUE_MS);
  });
});

test("a schedule that has made all its calls makes no more, whatever changes", async () => {
  const scene = await Scene.begin({ callsMax: 1 });
  await scene.fire();
  await scene.pause();
  await scene.resume();
  expect((await scene.read()).next).toBeUndefined();
  await scene.put({ callsMax: 1, jitterMs: 1 });
  expect((await scene.read()).next).toBeUndefined();
  await scene.put({ callsMax: 2 });
  expect((await scene.read()).next).toEqual(later);
});

test("calls for the past keep the calendar of that time, whatever changes", async () => {
  const scene = await Scene.begin();
  const range = { dueMs: 1_000, wakeMs: 2 * DUE_MS, endMs: DUE_MS, everyMs: 1, later: [] };
  const change = { kind: "backfill", backfill: range } as const;
  await scene.partition.apply({ kind: "change-schedule", ...of, change });
  await scene.put({ jitterMs: 1 });
  expect((await scene.read()).backfill?.timing).toBeUndefined();
  for (const everyMs of [HOUR_MS, 1_000]) {
    await scene.put({ timing: { kind: "interval", everyMs, offsetMs: 0 } });
    expect((await scene.read()).backfill?.timing).toEqual(schedule("report").timing);
  }
});

test("a call that waited goes to the handler that its schedule names now", async () => {
  const scene = await Scene.begin({ overlap: "queue-all" });
  await scene.fire();
  await scene.fire();
  await scene.put({ overlap: "queue-all" });
  const effects = await scene.finish(1);
  const [sent] = effectsOf(effects, "enqueue-outbox");
  expect(sent?.message).toMatchObject({ request: { target: { handler: "other" } } });
});

test("calls that a schedule cancels for later ones are no failures", async () => {
  const scene = await Scene.begin({ overlap: "cancel", failuresMax: 2 });
  await scene.fire();
  for (const number of [1, 2, 3]) {
    await scene.fire();
    await scene.finish(number, true);
  }
  expect(await scene.read()).toMatchObject({ failuresInRow: 0, pause: undefined });
  expect((await scene.read()).results[0]).toMatchObject({ outcome: "skipped" });
  await scene.finish(4, true);
  expect(await scene.read()).toMatchObject({ failuresInRow: 1 });
});
