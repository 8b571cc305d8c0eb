import * as fc from "fast-check";
import { expect, test } from "vitest";
import { layOutTimeAxis, roundTickSpacing, type TimeInterval } from "#console/model/axis";

const options = { width: 600, originMs: 0, folds: true };
const work = (startMs: number, endMs: number): TimeInterval => ({ startMs, endMs, works: true });
const wait = (startMs: number, endMs: number): TimeInterval => ({ startMs, endMs, works: false });

test("two days of waiting take as much room as a word", () => {
  const days = 2 * 86_400_000;

  const axis = layOutTimeAxis([work(0, 50), wait(50, days), work(days, days + 50)], options);

  expect(axis.folds).toEqual([{ x: 270, width: 60, durationMs: days - 50 }]);
  expect([0, 50, days, days + 50].map(axis.x)).toEqual([0, 270, 330, 600]);
});

test("idle time that is unfolded has its true length", () => {
  const axis = layOutTimeAxis([work(0, 50), wait(50, 10_000)], { ...options, folds: false });

  expect(axis.folds).toEqual([]);
  expect(axis.x(50)).toBe(3);
});

test("folds stay within a narrow lane", () => {
  const stretches = [work(0, 5), wait(5, 9_000), work(9_000, 9_005), wait(9_005, 60_000)];

  expect(layOutTimeAxis(stretches, { ...options, width: 56 }).x(60_000)).toBeCloseTo(56);
});

test("a short pause is not folded", () => {
  expect(layOutTimeAxis([work(0, 100), work(150, 300)], options).folds).toEqual([]);
});

test("ticks are round numbers with room for their text", () => {
  const axis = layOutTimeAxis([work(0, 130)], options);

  expect(axis.ticks.map(({ offsetMs }) => offsetMs)).toEqual([0, 20, 40, 60, 80, 100]);
  expect([0.3, 3, 70, 1_200, 40_000, 100_000_000].map(roundTickSpacing)).toEqual([
    0.5, 5, 100, 2_000, 60_000, 172_800_000,
  ]);
});

test("whatever there is, later is never further left, and everything is within the width", async () => {
  const time = fc.integer({ min: 0, max: 1e9 });
  const stretch = fc.record({ startMs: time, length: time, works: fc.boolean() });

  await fc.assert(
    fc.property(fc.array(stretch, { maxLength: 30 }), fc.boolean(), (drawn, folds) => {
      const stretches = drawn.map(({ startMs, length, works }) => {
        return { startMs, endMs: startMs + length, works };
      });
      const axis = layOutTimeAxis(stretches, { width: 4_000, originMs: 0, folds });
      const moments = stretches.flatMap(({ startMs, endMs }) => [startMs, endMs]);
      const places = moments.sort((a, b) => a - b).map(axis.x);
      for (const [index, x] of places.entries()) {
        expect(x).toBeGreaterThanOrEqual((places[index - 1] ?? 0) - 1e-6);
        expect(x).toBeLessThanOrEqual(4_000 + 1e-6);
      }
      for (const { x } of axis.ticks) expect(x).toBeLessThanOrEqual(4_000 + 1e-6);
    }),
  );
});
