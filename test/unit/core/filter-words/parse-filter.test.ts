import { describe, expect, test } from "vitest";
import {
  type FilterTerm,
  parseFilter,
  printFilterWord,
  UNFINISHED_STATES,
} from "#core/filter-words/index";

function termsOf(text: string): readonly FilterTerm[] {
  const parsed = parseFilter(text);
  if (!parsed.ok) throw new Error(parsed.problem);
  return parsed.terms;
}

function problemOf(text: string): string | undefined {
  const parsed = parseFilter(text);
  return parsed.ok ? undefined : parsed.problem;
}

const text = (value: string) => ({ parts: value.split("*") });

describe("filter words", () => {
  test("states, lists, opposites and comparisons", () => {
    const words = "failing service:Payments,Orders -handler:refund took:>5s tries:>3 since:1h";

    expect(termsOf(words)).toEqual([
      { field: "state", values: ["failing"], isNot: false },
      { field: "service", values: [text("Payments"), text("Orders")], isNot: false },
      { field: "handler", values: [text("refund")], isNot: true },
      { field: "took", comparison: "at-least", limit: 5_000, isNot: false },
      { field: "tries", comparison: "at-least", limit: 4, isNot: false },
      { field: "since", moment: { agoMs: 3_600_000 }, isNot: false },
    ]);
  });

  test.each([
    ["failing,paused", { field: "state", values: ["failing", "paused"] }],
    ["status:suspended", { field: "state", values: ["waiting"] }],
    ["unfinished", { field: "state", values: UNFINISHED_STATES }],
    ['"failing"', { field: "text", values: [text("failing")] }],
    ["constructor", { field: "text", values: [text("constructor")] }],
    ["refused,", { field: "text", values: [text("refused")] }],
    ['step:"call bank"', { field: "step", values: [text("call bank")] }],
    ["g4AM…evyf", { field: "text", values: [text("g4AM*evyf")] }],
    ["key:ada*", { field: "key", values: [text("ada*")] }],
    [String.raw`key:ada\*`, { field: "key", values: [{ parts: ["ada*"] }] }],
    ['key:""', { field: "key", values: [text("")] }],
    ["until:2026-12-24T18:00Z", { field: "until", moment: { time: "2026-12-24T18:00Z" } }],
    ["took:<1m", { field: "took", comparison: "below", limit: 60_000 }],
    ["waits:lock", { field: "waits", values: ["lock"] }],
    ["http://a", undefined],
  ])("%s", (words, condition) => {
    if (condition === undefined) expect(problemOf(words)).toContain('"http:"');
    else expect(termsOf(words)).toEqual([{ ...condition, isNot: false }]);
  });

  test.each([
    ['error:"open', "has no end"],
    ["ended:1h", "until, ended-since, ended-until, took"],
    ["servise:a", 'No word begins with "servise:"'],
    ["service:", "needs a value"],
    ["since:soon", "is no time"],
    ["since:2026-13-01", "is no time"],
    ["tries:many", "needs a number"],
    ["since:1h,2h", "takes one value"],
    ["state:odd", "knows queued"],
    ["waits:nothing", "knows lock"],
    ["a ".repeat(51), "at most 50 words"],
    [`a*b${",a*b".repeat(50)}`, "at most 50 values with a * in the middle"],
    ["a".repeat(4_001), "at most 4000 characters"],
  ])("%s is explained", (words, problem) => {
    expect(problemOf(words)).toContain(problem);
  });

  test.each(["Orders", "call bank", 'say "hi", \\ and *', "or…", "failing", ""])(
    "%s is found by its own word",
    (value) => {
      const values = [{ parts: [value] }];

      expect(termsOf(printFilterWord("key", [value]))).toEqual([
        { field: "key", values, isNot: false },
      ]);
      expect(termsOf(printFilterWord(undefined, [value]))).toEqual([
        { field: "text", values, isNot: false },
      ]);
    },
  );
});
