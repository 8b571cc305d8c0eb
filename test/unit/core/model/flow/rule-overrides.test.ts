import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  compareRuleSettings,
  findOverriddenRules,
  settingsOfRule,
} from "#core/model/flow/rule-overrides";
import { matchingRule } from "#core/state-machine/flow-control/slots-and-rules";
import { limitRule } from "#fixtures/limit-partitions";
import { stub } from "../../../stub.ts";

const NAMES = ["a", "B", "other"];
const LEVELS = NAMES.flatMap((a) => NAMES.flatMap((b) => NAMES.map((c) => `${a}/${b}/${c}`)));

test("a new rule overrides exactly the rules from which the state machine takes a level", async () => {
  const part = fc.constantFrom("*", "a", "B");
  const patterns = fc.array(part, { minLength: 3, maxLength: 3 }).map((parts) => parts.join("/"));
  const all = fc.uniqueArray(patterns, { minLength: 1, maxLength: 10 });
  const property = fc.property(all, ([added = "", ...others]) => {
    const before = [...others, "*/*"].map((pattern) => limitRule(pattern, { concurrency: 1 }));
    const after = [...before, limitRule(added, {})];
    const taken = LEVELS.filter((level) => matchingRule(after, level)?.pattern === added);
    const losers = new Set(taken.flatMap((level) => matchingRule(before, level)?.pattern ?? []));

    const found = findOverriddenRules(added, before);

    expect(found.map(({ rule }) => rule.pattern).sort()).toEqual([...losers].sort());
    const whole = matchingRule(before, added.replaceAll("*", "other"));
    expect(found[0]?.levels === added ? found[0].rule : undefined).toBe(whole);
  });
  await fc.assert(property, { seed: 77, numRuns: 300 });
});

test("rules that are disabled or have no settings are passed over, and tenants are hashed", () => {
  const rules = [
    { pattern: "mail/*/*" },
    { pattern: "mail/*/x", concurrency: 1, disabled: true },
    { pattern: "*/ada@example.com/*", concurrency: 2 },
    { pattern: "*/*/*", concurrency: 3 },
  ];

  expect(findOverriddenRules("mail/ada@example.com/x", rules)).toEqual([
    { levels: "mail/ada@example.com/x", rule: rules[2] },
  ]);
});

test("a list loses the items whose unit and period the new one lacks", () => {
  const before = { budgets: ["5tokens/1d", "9/1h", "7/1d"], back_off_on: ["429"], weight: 2 };
  const after = { budgets: ["8tokens/1d", "7/1d"], back_off_on: ["529"], weight: 2 };

  expect(compareRuleSettings(before, after)).toEqual({
    dropped: { budgets: ["9/1h"], back_off_on: ["429"] },
    changed: { from: { budgets: ["5tokens/1d"] }, to: { budgets: ["8tokens/1d"] } },
  });
});

test("a single setting is dropped, changed, kept or new", () => {
  const settings = settingsOfRule(stub({ concurrency: 1, weight: 2, rates: undefined }));

  expect(settings).toStrictEqual({ concurrency: 1, weight: 2 });
  expect(compareRuleSettings(settings, { concurrency: 3, rates: ["1/1s"] })).toEqual({
    dropped: { weight: 2 },
    changed: { from: { concurrency: 1 }, to: { concurrency: 3 } },
  });
});

test("a list can lose several items", () => {
  const before = { back_off_on: ["429", "503"] };

  expect(compareRuleSettings(before, { back_off_on: [] }).dropped).toEqual(before);
});

test("a rule overrides an implied one with its own pattern", () => {
  const rule = { pattern: "a/*", concurrency: 1 };

  expect(findOverriddenRules("a/*", [rule])).toEqual([{ levels: "a/*", rule }]);
});
