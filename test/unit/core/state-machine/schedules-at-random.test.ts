// Whatever is done to a schedule, in any order: each due time is called for once, or told of.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  DUE_TIME_HEADER,
  SCHEDULE_RESULT_TYPE,
  type ScheduleStatus,
  scheduleIdOf,
  scheduleWakeTimeOf,
} from "#core/model/index";
import type { Command } from "#core/state-machine/index";
import { effectsOf, TestPartition } from "#fixtures/partition";
import { requestId, schedule } from "#fixtures/partition-commands";
import { planScheduleWakeUp } from "#runtime/partition/leadership/schedule-runner";
import type { BuiltCommand, CommandBuildContext } from "#runtime/partition/rpc/build-command";
import {
  buildPutSchedule,
  buildScheduleChange,
} from "#runtime/partition/rpc/build-schedule-command";

const MINUTE_MS = 60_000;
const START_MS = 10_000 * MINUTE_MS;
const scheduleId = scheduleIdOf("report");
const HANDLER = { serviceType: "service", handlerType: "shared", options: {}, output: {} };

const ACTIONS = ["wake", "finish", "put", "pause", "resume"] as const;
type Action = (typeof ACTIONS)[number];

/** A schedule that is due each minute, with a leader and handlers that act when the test does. */
class Scene {
  /** Due times of all calls. */
  readonly called: number[] = [];
  readonly #partition: TestPartition;
  readonly #callsMax: number | undefined;

  constructor(partition: TestPartition, callsMax: number | undefined) {
    this.#partition = partition;
    this.#callsMax = callsMax;
    partition.nowMs = START_MS;
  }

  async read(): Promise<ScheduleStatus> {
    return (await this.#partition.read((state) =>
      state.schedules.get(scheduleId),
    )) as ScheduleStatus;
  }

  async do(action: Action, afterMs: number): Promise<void> {
    this.#partition.nowMs += afterMs;
    const context = {
      clock: { nowMs: () => this.#partition.nowMs },
      schema: {
        handlerNames: () => [],
        resolveHandler: () => HANDLER,
        deployment: () => undefined,
      },
      format: 99,
    } as unknown as CommandBuildContext;
    if (action === "wake") return this.#wake(context);
    if (action === "finish") return this.#finish();
    if (action === "put") {
      const change = { overlap: "queue-all", catchUp: "all", jitterMs: afterMs % 50_000 } as const;
      const definition = schedule("report", { ...change, callsMax: this.#callsMax });
      const put = { kind: "put-schedule", definition, expected: undefined } as const;
      return this.#applyBuilt(buildPutSchedule(put, context));
    }
    const request = { kind: "change-schedule", scheduleId, change: { kind: action } } as const;
    return this.#applyBuilt(buildScheduleChange(request, context, await this.read()));
  }

  /** What the leader does when a timer has fired. */
  async #wake(context: CommandBuildContext): Promise<void> {
    for (;;) {
      const status = await this.read();
      const [wakeMs, nowMs] = [scheduleWakeTimeOf(status) ?? Infinity, this.#partition.nowMs];
      if (wakeMs > nowMs) return;
      const turns = [{ scheduleId, wakeMs, ...planScheduleWakeUp(status, nowMs, context) }];
      await this.#apply({ kind: "fire-schedules", turns });
    }
  }

  async #finish(): Promise<void> {
    const { running, incarnation } = await this.read();
    const [run] = running;
    if (run === undefined) return;
    const message = {
      kind: "complete",
      targetId: scheduleId,
      completionId: run.number,
      notificationType: SCHEDULE_RESULT_TYPE,
      result: { kind: "void" },
      incarnation,
    } as const;
    const sequence = this.#partition.store.appliedIndex + 1;
    await this.#apply({ kind: "deliver", producer: 9, items: [{ sequence, message }] });
  }

  async #applyBuilt(built: BuiltCommand): Promise<void> {
    if (typeof built !== "function") throw new Error("it is refused");
    await this.#apply(built({ requestId: requestId(1), deduplicationId: undefined }));
  }

  async #apply(command: Command): Promise<void> {
    for (const { message } of effectsOf(await this.#partition.apply(command), "enqueue-outbox")) {
      if (message.kind !== "invoke") continue;
      const [, due = ""] = message.request.headers.find(([name]) => name === DUE_TIME_HEADER) ?? [];
      this.called.push(Date.parse(due));
    }
  }
}

/** Mostly seconds, and sometimes the minutes of an outage. */
const pause = fc.oneof({ weight: 4, arbitrary: fc.nat(20_000) }, fc.nat(5 * MINUTE_MS));
const actions = fc.array(fc.tuple(fc.constantFrom(...ACTIONS), pause), { maxLength: 40 });

/** Does all that; no pause is left at the end. */
async function play(
  steps: readonly (readonly [Action, number])[],
  callsMax?: number,
): Promise<Scene> {
  const scene = new Scene(await TestPartition.open(undefined, undefined, () => false), callsMax);
  await scene.do("put", 1);
  for (const [action, afterMs] of steps) await scene.do(action, afterMs);
  await scene.do("resume", 1);
  return scene;
}

test("no due time is lost or called for twice", async () => {
  const property = fc.asyncProperty(actions, async (steps) => {
    const scene = await play(steps);
    const endMs = START_MS + 2 + steps.reduce((sum, [, afterMs]) => sum + afterMs, 0);
    await scene.do("wake", 50_000);
    for (let i = 0; i < 200 && (await scene.read()).running.length > 0; i++) {
      await scene.do("finish", 0);
      await scene.do("wake", 1);
    }
    const told = (await scene.read()).results.filter(({ outcome }) => outcome === "skipped");
    const lost: number[] = [];
    for (let dueMs = START_MS + MINUTE_MS; dueMs <= endMs; dueMs += MINUTE_MS) {
      const isTold = told.some((each) => each.dueMs <= dueMs && dueMs <= (each.untilMs ?? 0));
      if (!isTold && !scene.called.includes(dueMs)) lost.push(dueMs);
    }
    expect({ lost, called: scene.called }).toEqual({
      lost: [],
      called: [...new Set(scene.called)],
    });
  });
  // Paused at a due time while the one before is still open.
  const examples: [(readonly [Action, number])[]][] = [
    [
      [
        ["wake", 70_000],
        ["pause", 109_999],
      ],
    ],
  ];
  await fc.assert(property, { numRuns: 1_000, examples });
});

test("as many calls are made as the schedule may make", async () => {
  const property = fc.asyncProperty(actions, async (steps) => {
    const scene = await play(steps, 3);
    for (let i = 0; i < 10; i++) {
      await scene.do("wake", MINUTE_MS);
      await scene.do("finish", 0);
    }
    expect(scene.called.length).toBe(3);
  });
  await fc.assert(property, { numRuns: 300 });
});
