import { expect, test } from "vitest";
import { parseDeclaredRules } from "#core/model/flow/declared-rules";
import { toStoredRulePattern } from "#core/model/flow/rule-pattern";

test("rules are read with the spelling and the hashes of a rules file", () => {
  const text = JSON.stringify([
    { pattern: "model/*", scoped: true, rates: ["60/m"], budgets: ["9 tokens/month"], burst: [] },
    { pattern: "mail/ada@example.com", concurrency: 2, weight: null, disabled: true },
  ]);

  expect(parseDeclaredRules(text)).toEqual({
    ok: true,
    value: [
      {
        pattern: "model/*",
        flow: { rates: ["60/1m"], budgets: ["9tokens/1mo"] },
        disabled: false,
        scoped: true,
      },
      {
        pattern: toStoredRulePattern("mail/ada@example.com"),
        written: "mail/ada@example.com",
        concurrency: 2,
        disabled: true,
        scoped: false,
      },
    ],
  });
});

const many = Array.from({ length: 101 }, (_, at) => ({ pattern: `p${at}` }));

test.each([
  ["model=50", "write a JSON list of rules"],
  ['{"pattern":"a"}', "write a JSON list of rules"],
  ["[null]", "in rule 1, write an object"],
  ['[{"concurrency":1}]', "in rule 1, the pattern is missing"],
  ['[{"pattern":"a/{scope}"}]', "write * for each value"],
  ['[{"pattern":"a","units":"tokens"}]', 'in the rule "a", units must be a list of texts'],
  ['[{"pattern":"a","rate":["1/1m"]}]', 'in the rule "a", "rate" is unknown. The fields are'],
  ['[{"pattern":"a","constructor":1}]', '"constructor" is unknown'],
  ['[{"pattern":"a","rates":"1/1m"}]', 'rates must be a list of texts, such as ["500/1m"]'],
  ['[{"pattern":"a","concurrency":0}]', "concurrency must be a whole number from 1"],
  ['[{"pattern":"a","budgets":["5/1w"]}]', 'budgets is invalid: "5/1w": a budget covers'],
  ['[{"pattern":"a","when_spent":"refuse"}]', "it has no effect without budgets"],
  ['[{"pattern":"a","scoped":true}]', "scoped needs a pattern such as model/*"],
  ['[{"pattern":"a"},{"pattern":"a"}]', 'the rule "a" is declared twice'],
  [JSON.stringify(many), "more than 100 rules"],
  [JSON.stringify([{ pattern: "a", description: "é".repeat(17_000) }]), "more than 32768 bytes"],
])("wrong text %# is refused with its remedy", (text, problem) => {
  expect(parseDeclaredRules(text)).toEqual({
    ok: false,
    problem: expect.stringContaining(problem),
  });
});
