// Timers of earlier releases stay where they are stored.
import { expect, test } from "vitest";
import { invocationIdFromBytes } from "#core/model/index";
import type { AnyTimer } from "#core/state-machine/index";
import { tablePrefixes } from "#runtime/partition-store/keys";
import {
  compareTimers,
  readTimerKey,
  tableOfTimer,
  timerKey,
} from "#runtime/partition-store/rows/timer-keys";

const id = invocationIdFromBytes(new Uint8Array(24).fill(0xaa));
const at = { timeMs: 2 ** 40 + 5, invocationId: id };
const place = `0000010000000005${"aa".repeat(24)}`;

/** In the order of their tables; a kind that is left out does not compile. */
const STORED: { readonly [Kind in AnyTimer["kind"]]: readonly [AnyTimer, key: string] } = {
  sleep: [
    { kind: "sleep", ...at, completionId: 258, incarnation: 7 },
    `00030a${place}01000001020000000000000007`,
  ],
  start: [{ kind: "start", ...at }, `00030a${place}0200000000`],
  schedule: [{ kind: "schedule", timeMs: at.timeMs, scheduleId: id }, `00030a${place}0300000000`],
  group: [{ kind: "group", timeMs: at.timeMs, groupId: id }, `00030a${place}0400000000`],
  stream: [{ kind: "stream", timeMs: at.timeMs, streamId: id }, `00030a${place}0500000000`],
  claims: [{ kind: "claims", ...at }, `00030a${place}0600000000`],
  completion: [{ kind: "completion", ...at }, `00030b${place}0100000000`],
  journal: [{ kind: "journal", ...at }, `00030b${place}0200000000`],
};

function keyOf(timer: AnyTimer): Uint8Array {
  return timerKey(tablePrefixes(3)[tableOfTimer(timer)], timer);
}

test.each(Object.entries(STORED))("%s", (_kind, [timer, stored]) => {
  expect(Buffer.from(keyOf(timer)).toString("hex")).toBe(stored);
  expect(readTimerKey(keyOf(timer))).toEqual(timer);
});

test("sleeps whose run is not known have none in their key", () => {
  const [sleep] = STORED.sleep;
  const old = { ...sleep, incarnation: 0 } as AnyTimer;

  expect(Buffer.from(keyOf(old)).toString("hex")).toBe(`00030a${place}0100000102`);
  expect(readTimerKey(keyOf(old))).toEqual(old);
});

test("timers are compared as their rows are ordered", () => {
  const { sleep, start, schedule } = STORED;
  const timers = [schedule, start, sleep].map(([timer]) => timer);
  const early = { ...at, kind: "start", timeMs: 1 } as const;

  expect([...timers, early].sort(compareTimers)).toEqual([early, sleep[0], start[0], schedule[0]]);
});
