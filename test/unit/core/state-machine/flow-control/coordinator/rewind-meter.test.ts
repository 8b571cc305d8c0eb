import { expect, test } from "vitest";
import { EMPTY_METER } from "#core/state-machine/flow-control/coordinator/meter";
import {
  isMeterInFuture,
  meterInPresent,
} from "#core/state-machine/flow-control/coordinator/rewind-meter";

const NOW_MS = 1_000;
/** A slice of this rate takes 11 ms. */
const RATE = { unit: "calls", periodMs: 1_050, fromMs: 0, paceMs: 0, slices: [] };
const BACK_OFF = {
  sinceMs: 1,
  closedAtMs: 2,
  closedUntilMs: 3,
  lastGrantMs: 4,
  delayMs: 1,
  width: 1,
  allowance: 1,
};
const withRate = (change: object) => ({ ...EMPTY_METER, rates: [RATE, { ...RATE, ...change }] });
const withBackOff = (change: object) => ({ ...EMPTY_METER, backOff: { ...BACK_OFF, ...change } });

test.each([
  ["its rate's start", (ms: number) => withRate({ fromMs: ms })],
  ["its pace", (ms: number) => withRate({ paceMs: ms + 1_050 })],
  [
    "its last slice",
    (ms: number) =>
      withRate({
        slices: [
          [5, 1],
          [6, 1],
          [ms + 1_061, 1],
        ],
      }),
  ],
  ...["closedAtMs", "lastGrantMs", "contradictedMs", "otherStartMs", "ignoredMs"].map(
    (name) => [name, (ms: number) => withBackOff({ [name]: ms })] as const,
  ),
] as const)("a meter is of the future once %s is over a minute ahead", (_, meterAt) => {
  expect([61_000, 61_001].map((ms) => isMeterInFuture(meterAt(ms), NOW_MS))).toEqual([false, true]);
});

test.each([
  [
    {
      fromMs: 90_000,
      paceMs: 102_049.5,
      slices: [
        [101_000, 1],
        [101_001, 2],
      ],
    },
    { fromMs: 1_000, paceMs: 2_049.5, slices: [[1_001, 2]] },
  ],
  [
    { fromMs: 101_000, paceMs: 5 },
    { fromMs: 1_000, paceMs: 0 },
  ],
  [
    { fromMs: 7, paceMs: 1_500 },
    { fromMs: 7, paceMs: 1_500 },
  ],
])("a rate counts as if its newest use were now at the latest (%#)", (before, after) => {
  expect(meterInPresent(withRate(before), NOW_MS)).toEqual(withRate(after));
});

const timesFrom = (ms: number) => ({
  sinceMs: ms + 100,
  closedAtMs: ms + 100,
  closedUntilMs: ms + 5_000,
  lastGrantMs: ms + 200,
  contradictedMs: ms + 300,
  otherStartMs: ms + 400,
  ignoredMs: ms + NOW_MS,
});

test.each([
  [timesFrom(100_000), timesFrom(0)],
  [{ lastGrantMs: 100_000 }, { sinceMs: 0, closedAtMs: 0, closedUntilMs: 0, lastGrantMs: NOW_MS }],
  [{}, {}],
])("a back-off counts as if its last change were now at the latest (%#)", (before, after) => {
  expect(meterInPresent(withBackOff(before), NOW_MS)).toEqual(withBackOff(after));
});
