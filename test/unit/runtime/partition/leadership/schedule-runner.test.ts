// What a leader proposes when the timers of many schedules have fired at one moment.
import { expect, test } from "vitest";
import type { CommandOf } from "#core/state-machine/index";
import { TestPartition } from "#fixtures/partition";
import { local, schedule } from "#fixtures/partition-commands";
import { planScheduleWakeUp, ScheduleRunner } from "#runtime/partition/leadership/schedule-runner";
import type { SchemaView } from "#runtime/schema/index";
import { stub } from "../../../stub.ts";

const DUE_MS = 2_000_000;
const COUNT = 100;

test("each is acted on once, though records are refused and the clock is set back", async () => {
  const partition = await TestPartition.open();
  const next = { dueMs: DUE_MS, wakeMs: DUE_MS };
  const put = { kind: "put-schedule", next, expected: 0, requestId: undefined } as const;
  const ids = Array.from({ length: COUNT }, (_, i) => local(`schedule-${i}`));
  for (const [i, scheduleId] of ids.entries()) {
    await partition.apply({ ...put, scheduleId, definition: schedule(`name-${i}`) });
  }
  const acted: string[] = [];
  let proposals = 0;
  let last = Promise.resolve();
  const isDone = Promise.withResolvers<void>();
  const propose = (command: CommandOf<"fire-schedules">): Promise<boolean> => {
    if (++proposals % 3 === 0) return Promise.resolve(false);
    last = last.then(async () => {
      await partition.apply(command);
      for (const { scheduleId, firings } of command.turns) {
        acted.push(...firings.map(({ dueMs }) => `${scheduleId} ${dueMs - DUE_MS}`));
      }
      if (acted.length >= COUNT) isDone.resolve();
    });
    return last.then(() => true);
  };
  const runner = new ScheduleRunner({
    clock: { nowMs: () => DUE_MS - 5_000, monotonicMs: () => 0 },
    scheduler: {
      after: (_delayMs, run) => {
        setImmediate(run);
        return { cancel: () => undefined };
      },
    },
    store: partition.store,
    schema: () => ({ resolveHandler: () => undefined }) as unknown as SchemaView,
    format: () => 4,
    propose,
    onError: isDone.reject,
  });

  runner.run(ids.map((scheduleId) => ({ kind: "schedule", timeMs: DUE_MS, scheduleId })));
  await isDone.promise;

  expect(acted.toSorted()).toEqual(ids.map((id) => `${id} 0`).toSorted());
});

const GAPS = [{ dueMs: 100, untilMs: 300 }];

test.each([
  [6, undefined],
  [7, GAPS],
])("a wake-up in format %i records the gaps %j", (format, gaps) => {
  const status = { definition: schedule("a"), waiting: [], running: [], gaps: GAPS };
  const schema = { resolveHandler: () => undefined };

  expect(planScheduleWakeUp(stub(status), DUE_MS, stub({ schema, format })).gaps).toEqual(gaps);
});
