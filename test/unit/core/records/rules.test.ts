import { expect, test } from "vitest";
import { encode } from "#base/wire-codec";
import { areSameRules, ruleCodec } from "#core/records/row-codec";

test("builds that know limits alone read a pause as one that lets nothing start", () => {
  const stored = encode(ruleCodec, { kind: "pause", path: "#42" });

  // Behind its length: pattern "#42", concurrency 0.
  expect(Buffer.from(stored).toString("hex")).toMatch(/0a032334321000$/);
});

test("books differ if anything differs that is stored", () => {
  const limit = { kind: "limit", pattern: "a", concurrency: 1 } as const;

  expect(areSameRules([limit], [{ ...limit }])).toBe(true);
  expect(areSameRules([limit], [{ ...limit, concurrency: 2 }])).toBe(false);
  expect(areSameRules([limit], [limit, { kind: "pause", path: "#1" }])).toBe(false);
});
