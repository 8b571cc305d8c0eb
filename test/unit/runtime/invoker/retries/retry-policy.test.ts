import { describe, expect, test } from "vitest";
import { parseRetryAfter } from "#runtime/invoker/retries/retry-after";
import {
  boundedDelayMs,
  DEFAULT_RETRY_POLICY,
  policyDelayMs,
  RETRY_DELAY_MS_MAX,
  skipAttempts,
} from "#runtime/invoker/retries/retry-policy";

test("delays grow by the factor up to the longest one, and jitter adds up to 30 percent", () => {
  const delays = [0, 1, 2, 6, 7, 1e6].map((count) => policyDelayMs(DEFAULT_RETRY_POLICY, count, 0));

  expect(delays).toEqual([500, 1000, 2000, 32_000, 60_000, 60_000]);
  expect(policyDelayMs(DEFAULT_RETRY_POLICY, 0, 1)).toBe(650);
  expect(policyDelayMs({ ...DEFAULT_RETRY_POLICY, initialIntervalMs: 0 }, 1e6, 0)).toBe(0);
});

describe("Retry-After", () => {
  const nowMs = Date.UTC(2024, 0, 1);
  test.each([
    ["0", 0],
    ["7", 7000],
    [" 7 ", 7000],
    ["99999999999999999999", RETRY_DELAY_MS_MAX],
    ["Mon, 01 Jan 2024 00:00:30 GMT", 30_000],
    ["Mon, 01 Jan 2024 00:00:30 +0000", 30_000],
    ["01 Jan 2024 01:00:00 +0100", 0],
    ["Fri, 01 Jan 2100 00:00:00 GMT", RETRY_DELAY_MS_MAX],
    ["Sun, 31 Dec 2023 00:00:00 GMT", 0],
    ["-1", undefined],
    ["1.5", undefined],
    ["soon", undefined],
    ["", undefined],
    [undefined, undefined],
  ])("%s: %s", (value, delayMs) => {
    expect(parseRetryAfter(value, nowMs)).toBe(delayMs);
  });
});

test.each([
  [0, 10, 0],
  [0, 20, 10],
  [0, 1_000_000, 100],
  [5_000, 1_000_000, 5_000],
  [Number.MAX_SAFE_INTEGER, 1, RETRY_DELAY_MS_MAX],
])("a delay of %i ms after attempt %i becomes %i", (delayMs, attemptCount, boundedMs) => {
  expect(boundedDelayMs(delayMs, attemptCount)).toBe(boundedMs);
});

test.each([
  [{ maxAttempts: 3 }, 0, 0],
  [{ maxAttempts: 5 }, 2, 6_900],
  [{ maxAttempts: 7, maxIntervalMs: 4_000 }, 4, 16_100],
  [{ maxAttempts: 23, initialIntervalMs: 0 }, 20, 23],
  [{ maxAttempts: undefined }, 1_256, 86_390_300],
])(
  "after two failures, a policy with %j skips %i attempts in %i ms, within a day",
  (fields, count, ms) => {
    expect(skipAttempts({ ...DEFAULT_RETRY_POLICY, ...fields }, 2)).toEqual({
      count,
      durationMs: expect.closeTo(ms),
    });
  },
);
