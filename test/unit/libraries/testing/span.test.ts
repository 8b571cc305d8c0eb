import { expect, test } from "vitest";
import type { Span } from "#libraries/testing/api";
import { spanToMs } from "#libraries/testing/span";

test.each([
  [{ days: 1, seconds: 2 }, 86_402_000],
  [{ years: 0, weeks: 0, minutes: 1 }, 60_000],
  [{}, 0],
])("%j is %i ms", (span, spanMs) => {
  expect(spanToMs(span)).toBe(spanMs);
});

test.each([{ weeks: 2 }, { day: 1 }, { months: 1, days: 1 }])("%j is refused", (span) => {
  expect(() => spanToMs(span as Span)).toThrow(/or days, hours, minutes/);
});
