// Patterns with texts that a path has as hashes, and durations in months.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { findRulePatternProblem, toStoredRulePattern } from "#core/model/flow/rule-pattern";
import { parseRate } from "#core/model/index";
import { parseExpiresAfter } from "#core/model/services/object-settings";
import { RuleRegistry } from "#runtime/schema/index";
import {
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

const hashOf = (text: string) => createHash("sha256").update(text).digest("hex").slice(0, 32);

test.each(["ada@example.com", "auth0|64f1", "x".repeat(37), "Zoë Smith"])(
  "the part %j of a pattern is read as its hash",
  (text) => {
    const pattern = `mail/${text}/*`;

    expect(findRulePatternProblem(pattern)).toBeUndefined();
    expect(toStoredRulePattern(pattern)).toBe(`mail/${hashOf(text)}/*`);
  },
);

test.each([
  ["", "cannot be empty"],
  ["mail/", "cannot be empty"],
  ["a/b/c/d", "max 3"],
  ["mail/*@example.com", "* stands for a whole part"],
  ["mail/{$.tenant}", "no templates"],
  ["mail/ada ", "ends with a space"],
  ["mail/a\u200bda", "invisible"],
  ["x".repeat(1_001), "at most 1000"],
])("the pattern %j is refused, since its hash would match no call", (pattern, problem) => {
  expect(findRulePatternProblem(pattern)).toContain(problem);
});

test.each([
  [5, undefined],
  [6, "mail/a@b"],
])("in format %i, a rule keeps the text %s through a write by its hash", async (format, text) => {
  const parts = { documents: new MemoryDocuments(), clock: new FakeClock(), logger: SILENT_LOGGER };
  const registry = await RuleRegistry.open({ ...parts, format: () => format });
  const pattern = `mail/${hashOf("a@b")}`;
  const write = { pattern, concurrency: 1, description: undefined, disabled: false };

  await registry.put([{ ...write, written: "mail/a@b", precondition: { kind: "none" } }]);
  await registry.put([{ ...write, concurrency: 2, precondition: { kind: "none" } }]);

  expect(registry.view().rules).toMatchObject([{ pattern, concurrency: 2, written: text }]);
});

test.each([
  ["6mo", "180d"],
  ["6 months", "180d"],
  ["P6M", "180d"],
  ["6M", "180d"],
  ["1y", "365d"],
  ["12 Months", "365d"],
  ["1.5 years", "545d"],
  ["P1Y6M", "545d"],
  ["1mo 15d", "45d"],
])("an expiry of %j is refused with the advice to write %s", (text, days) => {
  expect([parseExpiresAfter(text), parseExpiresAfter(days).ok]).toEqual([
    { ok: false, problem: `months and years differ in length, so write ${days}` },
    true,
  ]);
});

test("a rate per month is refused with what to write instead", () => {
  expect(parseRate("5/month")).toContain("for a month, write 30d, or set a budget");
});
