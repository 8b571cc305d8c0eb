import { expect, test } from "vitest";
import { describeAttempt } from "#core/journal/describe-attempt";

const interrupted = [{ step: "a" }, { step: "b" }];

test.each([
  ["The handler failed", { step: null }],
  ["A step timed out", { step: "", cause: "timeout" }],
  ['"pay" failed', { step: "pay", interrupted }],
  ['"a" lost its node, like "b"', { step: null, cause: "node-lost", interrupted }],
] as const)("an attempt reads: %s", (text, attempt) => {
  expect(describeAttempt(attempt)).toBe(text);
});
