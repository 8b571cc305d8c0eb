// Rates, budgets and caps in the rule book, and what partitions get of them.
import { describe, expect, test } from "vitest";
import { type FlowChanges, parseRate, printRate, UNLIMITED_CONCURRENCY } from "#core/model/index";
import { rulesFromDocument } from "#node/partition-rules";
import { type RuleDocument, type RuleWrite, zoneOffsets } from "#runtime/schema/index";
import {
  decodeRuleDocument,
  EMPTY_RULE_DOCUMENT,
  encodeRuleDocument,
  putRules,
  ZONED_BUDGETS_MAX,
} from "#runtime/schema/rule-document";
import { applyRuleSet } from "#runtime/schema/rule-sets";

const NOW_MS = Date.UTC(2026, 11, 27);

function write(pattern: string, flow?: FlowChanges, concurrency?: number): RuleWrite {
  const precondition = { kind: "none" } as const;
  return { pattern, concurrency, flow, description: undefined, disabled: false, precondition };
}

function put(book: RuleDocument, ...writes: RuleWrite[]): RuleDocument {
  return decodeRuleDocument(encodeRuleDocument(putRules(book, writes, NOW_MS).document));
}

test.each([
  ["500/1m", "500/1m", { unit: "calls", count: 500, periodMs: 60_000 }],
  ["10calls/s", "10/1s", { unit: "calls", count: 10, periodMs: 1_000 }],
  [" 9 gpu-ms / 90s", "9gpu-ms/1m30s", { unit: "gpu-ms", count: 9, periodMs: 90_000 }],
  ["1/100ms", "1/100ms", { unit: "calls", count: 1, periodMs: 100 }],
])("the rate %j is printed as %j, which means the same", (text, printed, rate) => {
  expect([parseRate(text), printRate(rate), parseRate(printed)]).toEqual([rate, printed, rate]);
});

test.each<[FlowChanges, string]>([
  [{ rates: ["0/1m"] }, "never let a call go"],
  [{ rates: ["500"] }, "a count and a period"],
  [{ rates: ["1.5/1s"] }, "whole number"],
  [{ rates: ["5,000/1s"] }, "whole number"],
  [{ rates: ["5k/1s"] }, "all its digits"],
  [{ rates: ["1e6/1s"] }, "all its digits"],
  [{ rates: ["5Tokens/1s"] }, "lowercase"],
  [{ rates: ["1000000000000001/1s"] }, "10^15"],
  [{ rates: ["5/60"] }, "must be a duration"],
  [{ rates: ["5/99ms"] }, "from 100ms to 31d"],
  [{ rates: ["5/32d"] }, "from 100ms to 31d"],
  [{ rates: ["5/1m", "6calls/60s"] }, "two entries for calls per 1m"],
  [{ rates: Array.from({ length: 9 }, (_, index) => `5/${index + 1}s`) }, "at most 8"],
  [{ burst: ["6"], rates: ["5/1s"] }, "more than the rate"],
  [{ burst: ["1tokens"], rates: ["5/1s"] }, "no rate of tokens"],
  [{ budgets: ["5/1m"] }, "calendar hour"],
  [{ budgets: ["5/1d", "6/day"] }, "two entries"],
  [{ time_zone: "Mars/Base", budgets: ["5/1d"] }, "not a time zone"],
  [{ time_zone: "UTC" }, "without budgets"],
  [{ when_spent: "refuse" }, "without budgets"],
  [{ drop: "oldest" }, "without max_waiting"],
  [{ drop: "oldest", max_waiting: 0 }, "no older call"],
  [{ hold: "until-end" }, "without concurrency"],
  [{ weight: 2 }, "only limit keys"],
  [{ weight: 0 }, "from 1 to 1000"],
  [{ max_waiting: 1.5 }, "whole number"],
  [{ max_wait: "0" }, "from 1ms"],
  [{ back_off_on: [""] }, "1 to 64"],
])("%j is refused with its field and the reason", (flow, reason) => {
  const attempt = () => put(EMPTY_RULE_DOCUMENT, write("a", flow));
  expect(attempt).toThrow(`'limits.${Object.keys(flow)[0]}' of the rule 'a'`);
  expect(attempt).toThrow(reason);
});

test("a write keeps the fields that it does not name, and null removes one", () => {
  const first = put(EMPTY_RULE_DOCUMENT, write("a", { rates: ["5/60s"], max_wait: "90s" }, 3));
  expect(put(first, write("a", { rates: ["5/1m"] }, 3))).toEqual(first);

  const second = put(first, write("a"));
  expect(second.rules).toEqual([
    {
      ...first.rules[0],
      concurrency: undefined,
      version: 2,
      flow: { rates: ["5/1m"], max_wait: "1m30s" },
    },
  ]);
  expect(put(second, write("a", { rates: [], max_wait: null })).rules[0]).not.toHaveProperty(
    "flow",
  );
});

test("a write cannot take away what a kept field needs", () => {
  const book = put(EMPTY_RULE_DOCUMENT, write("a", { rates: ["5/1s"], burst: ["5"] }));
  expect(() => put(book, write("a", { rates: ["4/1s"] }))).toThrow("limits.burst");
});

test("budgets with a time zone are bounded", () => {
  const flow = {
    budgets: ["a", "c", "d", "f"].flatMap((unit) => [`1${unit}/1d`, `1${unit}/1h`]),
    time_zone: "UTC",
  };
  const writes = Array.from({ length: ZONED_BUDGETS_MAX / 8 }, (_, index) =>
    write(`s${index}`, flow),
  );
  const full = put(EMPTY_RULE_DOCUMENT, ...writes);
  expect(() => put(full, write("more", flow))).toThrow("budgets with a time zone");
});

describe("partitions", () => {
  test("get flow limits with every rule once the format allows them", () => {
    const book = put(EMPTY_RULE_DOCUMENT, write("a", {}, 2), write("nothing"));
    const rule = { kind: "limit", pattern: "a", concurrency: 2 };
    expect(rulesFromDocument(book, { format: 4, nowMs: NOW_MS })).toStrictEqual([rule]);
    expect(rulesFromDocument(book, { format: 5, nowMs: NOW_MS })).toEqual([
      { ...rule, flow: { rates: [], budgets: [], backOffOn: [] } },
    ]);
  });

  test("get all that a rule sets", () => {
    const flow: FlowChanges = {
      rates: ["10/1s", "500/1m", "7tokens/1h"],
      burst: ["50"],
      budgets: ["9tokens/month"],
      time_zone: "Asia/Kolkata",
      weight: 3,
      max_waiting: 4,
      drop: "oldest",
      max_wait: "2s",
      when_spent: "refuse",
      back_off_on: ["429"],
    };
    const book = put(EMPTY_RULE_DOCUMENT, write("a/*", flow), write("b", { hold: "until-end" }, 1));
    const [first, second] = rulesFromDocument(book, { format: 5, nowMs: NOW_MS });
    expect(second).toMatchObject({ concurrency: 1, flow: { holdsUntilEnd: true } });
    expect(first).toEqual({
      kind: "limit",
      pattern: "a/*",
      concurrency: UNLIMITED_CONCURRENCY,
      flow: {
        rates: [
          { unit: "calls", count: 10, periodMs: 1_000, burst: 10 },
          { unit: "calls", count: 500, periodMs: 60_000, burst: 50 },
          { unit: "tokens", count: 7, periodMs: 3_600_000 },
        ],
        budgets: [
          {
            unit: "tokens",
            count: 9,
            per: "month",
            offsets: [{ fromMs: Date.UTC(2025, 0), minutes: 330 }],
          },
        ],
        weight: 3,
        maxWaiting: 4,
        dropsOldest: true,
        maxWaitMs: 2_000,
        refusesWhenSpent: true,
        backOffOn: ["429"],
      },
    });
  });

  test("get the changes of a zone's clocks, the same all year", () => {
    const offsets = zoneOffsets("America/New_York", NOW_MS);
    expect(offsets?.slice(0, 3)).toEqual([
      { fromMs: Date.UTC(2025, 0), minutes: -300 },
      { fromMs: Date.UTC(2025, 2, 9, 7), minutes: -240 },
      { fromMs: Date.UTC(2025, 10, 2, 6), minutes: -300 },
    ]);
    expect(zoneOffsets("America/New_York", Date.UTC(2026, 0))).toBe(offsets);
    expect(zoneOffsets("America/New_York", Date.UTC(2027, 0))?.[0]?.fromMs).toBe(Date.UTC(2026, 0));
    expect(zoneOffsets("UTC", NOW_MS)).toEqual([]);
  });
});

describe("a set", () => {
  const apply = (book: RuleDocument, name: string, rules: RuleWrite[], isReplacing = false) =>
    applyRuleSet(book, { name, rules, isReplacing }, NOW_MS);
  const byHand = put(EMPTY_RULE_DOCUMENT, write("hand", {}, 1));
  const { document: book } = apply(byHand, "one", [
    write("a", { rates: ["5/1s"] }),
    write("b", {}, 1),
  ]);

  test("removes the fields and rules that it no longer declares, and no others", () => {
    const after = apply(put(book, write("b", {}, 9)), "one", [write("a", {}, 2)]);
    expect(after.changes).toEqual([
      { name: "a", change: "changed", fields: ["concurrency", "rates"], removed: ["rates"] },
      { name: "b", change: "deleted" },
    ]);
    expect(after.document.rules.map(({ pattern }) => pattern)).toEqual(["hand", "a"]);
  });

  test("takes rules of another set, or becomes empty, only when it replaces", () => {
    expect(() => apply(book, "two", [write("b")])).toThrow("belongs to the set 'one'");
    expect(() => apply(book, "one", [])).toThrow("No rule is declared");
    expect(() => apply(book, "one", [write("a"), write("a")])).toThrow("declared twice");
    expect(apply(book, "two", [write("b", {}, 1)], true).changes).toEqual([
      { name: "b", change: "changed", fields: ["set"] },
    ]);
    expect(apply(book, "one", [], true).document.rules).toEqual(byHand.rules);
  });
});
