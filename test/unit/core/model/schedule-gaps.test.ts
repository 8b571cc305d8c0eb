import { expect, test } from "vitest";
import type { ScheduleStatus } from "#core/model/index";
import {
  closedGapAt,
  gapsAfterRewind,
  gapsAfterStep,
  latestTimeOfSchedule,
} from "#core/model/schedule-gaps";
import { stub } from "../../stub.ts";

/** Parses gaps such as `10-20 30-`, of which the last is open. */
function gapsOf(text: string) {
  return Array.from(text.matchAll(/(\d+)-(\d*)/g), ([, from, until]) => ({
    dueMs: Number(from),
    untilMs: Number(until || Number.MAX_SAFE_INTEGER),
  }));
}

const statusOf = (change: object) =>
  stub<ScheduleStatus>({ modifiedAtMs: 50, running: [], waiting: [], results: [], ...change });

test("a closed gap contains both of its ends", () => {
  expect([9, 10, 20, 21, 30].filter((ms) => closedGapAt(gapsOf("10-20 30-"), ms))).toEqual([
    10, 20,
  ]);
});

test.each(["running", "waiting", "results", "gaps"])(
  "a schedule has got to the times in %s",
  (list) => {
    expect(
      [49, 51].map((dueMs) => latestTimeOfSchedule(statusOf({ [list]: [{ dueMs }] }))),
    ).toEqual([50, 51]);
  },
);

test.each([
  ["10-20", 9, undefined, undefined],
  ["10-20", 10, "10-20 51-", undefined],
  ["10-20 30-35", 15, "10-14 15-20 30-35 40-", { dueMs: 40 }],
  ["1-2 10-20 30-", 10, "1-2 10-20 30-", { dueMs: 40 }],
])("the gaps %s become, after a rewind to %i, %s", (before, dueMs, after, next) => {
  expect(gapsAfterRewind(statusOf({ gaps: gapsOf(before), next }), dueMs)).toEqual(
    after && gapsOf(after),
  );
});

const EIGHT = "31-31 32-32 33-33 34-34 35-35 36-36 37-37 38-38";

test.each([
  ["1-9 20-", 20, "", "1-9 20-"],
  ["1-10 11-19", 20, "", ""],
  ["10-20", 20, "", "20-20"],
  ["10-", 20, "", ""],
  ["1-9 30-40", undefined, "", "1-9"],
  ["30-40", 20, "10-15", "10-15 30-40"],
  [`1-2 ${EIGHT}`, 20, "", EIGHT],
  [`1-2 10-25 ${EIGHT}`, 20, "", `20-25 ${EIGHT}`],
])(
  "the gaps %s become, after a step from 10 to %s that misses %j, %j",
  (before, toMs, missed, after) => {
    expect(gapsAfterStep(gapsOf(before), { fromMs: 10, toMs }, gapsOf(missed)[0])).toEqual(
      gapsOf(after),
    );
  },
);
