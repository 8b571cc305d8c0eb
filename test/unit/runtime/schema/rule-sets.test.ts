// How the rules of code, files and operators combine.
import { expect, test } from "vitest";
import { formatRuleChanges } from "#core/api-types/registry";
import type { ServiceRevision } from "#runtime/schema/latest-services";
import { EMPTY_RULE_DOCUMENT, type RuleDocument } from "#runtime/schema/rule-document";
import { applyDeploymentRules, applyRuleSet } from "#runtime/schema/rule-sets";
import { mergeDeclaredRules } from "#runtime/schema/service-rules";

type Limits = Readonly<Record<string, number>>;

const listOf = (limits: Limits) =>
  Object.entries(limits).map(([pattern, concurrency]) => {
    return { pattern, concurrency, description: undefined, disabled: false };
  });
const limitsOf = ({ rules }: RuleDocument) =>
  Object.fromEntries(rules.map(({ pattern, concurrency }) => [pattern, concurrency]));

function register(document: RuleDocument, code: Limits, file: Limits = {}, keepReason?: string) {
  const rules = { ofCode: listOf(code), ofFile: listOf(file), keepReason };
  return applyDeploymentRules(document, rules, 0);
}

function replace(document: RuleDocument, own: Limits, code?: Limits) {
  const set = { name: "own", rules: listOf(own), ofCode: code && listOf(code), isReplacing: true };
  return applyRuleSet(document, set, 0).document;
}

const earlier = register(EMPTY_RULE_DOCUMENT, { a: 1, other: 9 }).document;

test("a registration lets the file win over the code, and deletes nothing", () => {
  const { document } = register(earlier, { a: 2, b: 2 }, { b: 3 });

  expect(limitsOf(document)).toEqual({ a: 2, b: 3, other: 9 });
});

test("code that sets no limit on a level leaves an operator's rule alone", () => {
  const text = '[{"pattern":"a","back_off_on":["BUSY"]},{"pattern":"other"},{"pattern":"a/*"}]';
  const service = { metadata: { "stet.rules": text } };
  const ofCode = mergeDeclaredRules([{ service, deployment: {} } as unknown as ServiceRevision]);
  const given = { ofCode, ofFile: [], keepReason: undefined };
  const inDev = { name: "own", rules: [], ofCode, isReplacing: true };

  expect(applyDeploymentRules(earlier, given, 0).document).toEqual(earlier);
  expect(applyRuleSet(earlier, inDev, 0).document.rules).toEqual(earlier.rules);
  expect(applyDeploymentRules(EMPTY_RULE_DOCUMENT, given, 0).document.rules).toMatchObject([
    { pattern: "a", flow: { back_off_on: ["BUSY"] } },
  ]);
});

test("only a file changes the rule of a set", () => {
  const owned = replace(earlier, { a: 5 });

  expect(register(owned, { a: 2 })).toEqual({
    document: owned,
    changes: [
      { name: "a", change: "kept", fields: ["concurrency"], reason: "it belongs to the set own" },
    ],
  });
  expect(limitsOf(register(owned, { a: 2 }, { a: 3 }).document)).toMatchObject({ a: 3 });
});

test("with the rules of the code, a set falls back to them, and drops those that are gone", () => {
  const first = replace(earlier, { a: 5 }, { a: 2, b: 2 });
  expect(limitsOf(first)).toEqual({ a: 5, b: 2, other: 9 });

  expect(limitsOf(replace(first, {}, { a: 2 }))).toEqual({ a: 2, other: 9 });
});

test("the line of a change says which settings are removed", () => {
  const rule = { pattern: "a", concurrency: undefined, description: undefined, disabled: false };
  const ofFile = [{ ...rule, flow: { rates: ["5/1m"] } }];

  const { changes } = applyDeploymentRules(
    earlier,
    { ofCode: [], ofFile, keepReason: undefined },
    0,
  );

  expect(formatRuleChanges(changes)).toEqual([
    "The rule a is changed: concurrency (removed), rates",
  ]);
});
