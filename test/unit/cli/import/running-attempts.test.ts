import { expect, test } from "vitest";
import type { ImportCommandRun } from "#cli/import/import-command";
import { AttemptDrainer, toRestateAttempt } from "#cli/import/running-attempts";
import type { RestateClient } from "#cli/import/source";
import { COMMAND_TYPES, entryTypeName, NOTIFICATION_TYPES } from "#core/model/index";
import { entryOf, INPUT } from "#fixtures/imported-rows";
import { command, local } from "#fixtures/partition-commands";

const id = local("one");
const NOW = "2026-01-01T00:00:00";
const entry = (type: number, hex: string) => ({ ...INPUT, type, body: Buffer.from(hex, "hex") });
const STEP = entry(COMMAND_TYPES.run, "58016203706179");
const STEP_DONE = entry(NOTIFICATION_TYPES.run, "08012a00");
const WOKEN = entry(NOTIFICATION_TYPES.sleep, "08022200");
const awaiting = (CompletionId: number) => JSON.stringify({ Single: { CompletionId } });

function sleep(ms: number) {
  const wakeUpTimeMs = Date.parse(`${NOW}Z`) + ms;
  return entryOf(command({ kind: "sleep", completionId: 2, wakeUpTimeMs }));
}

const OUTSIDE = "runs code outside a step";

test.each([
  [undefined, { future: awaiting(2) }, [STEP, STEP_DONE, sleep(1)]],
  ['is in the step "pay"', { future: awaiting(2) }, [STEP, sleep(1)]],
  [OUTSIDE, { future: awaiting(1) }, [STEP, STEP_DONE, sleep(1)]],
  [OUTSIDE, {}, []],
  [undefined, { protocol: 6 }, [STEP, STEP_DONE, sleep(1)]],
  [OUTSIDE, { protocol: 6 }, [sleep(1), WOKEN]],
  [OUTSIDE, { protocol: 6 }, [sleep(1), STEP, STEP_DONE]],
])("the work of an attempt is %s (%#)", (work, row, entries) => {
  expect(toRestateAttempt({ id, target: "A/b", ...row }, [INPUT, ...entries]).work).toBe(work);
});

/** Drains a Restate with one sleeping attempt, whose journal has these sizes at each look. */
async function drain(sleepMs: number, sizes: number[]) {
  const paused: string[] = [];
  const entries = [INPUT, sleep(sleepMs)].map(({ type, body }, index) => {
    const raw = Buffer.from(body).toString("hex");
    return { id, index, entry_type: entryTypeName(type), raw, appended_at: NOW };
  });
  type Take = (page: object[]) => unknown;
  const source = {
    eachPage: (_query: string, take: Take) => take([{ id, target: "A/b", future: awaiting(2) }]),
    stream: (_query: string, take: Take) => take(entries),
    rows: () => [{ id, journal_size: sizes.shift(), now: NOW }],
    operate: (_verb: string, ids: string[]) => paused.push(...ids),
  };
  const run = { environment: { monotonicMs: () => 0 }, terminal: { status() {} }, note() {} };
  const drain = new AttemptDrainer(
    run as unknown as ImportCommandRun,
    source as unknown as RestateClient,
  );
  await drain.round(false);
  await drain.round(false);
  return { paused, interrupted: drain.interrupted };
}

test("an attempt that only waits is cut off", async () => {
  expect(await drain(15_000, [2, 2])).toEqual({ paused: [id], interrupted: [] });
});

test("an attempt is left alone if its timer is near, or if its journal has just grown", async () => {
  for (const drained of [await drain(100, [2, 2]), await drain(15_000, [3, 3])])
    expect(drained).toEqual({ paused: [], interrupted: [] });
});

test("an attempt that wakes while it is cut off is reported", async () => {
  const interrupted = [`${id} (A/b) woke up just then`];

  expect(await drain(15_000, [2, 3])).toEqual({ paused: [id], interrupted });
});
