import { expect, test } from "vitest";
import { matchesWildcard } from "#base/fits-pattern";
import { seesLimit, seesRule } from "#security/permissions/rule-visibility";
import {
  allowedKeyPatterns,
  isWithinRestrictions,
  mayListObjects,
  narrowRestrictions,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";

test.each([
  ["Shop*", "ShopOrders", true],
  ["Shop*", "Shop", true],
  ["Shop*", "OldShop", false],
  ["*-eu", "orders-eu", true],
  ["a*b*c", "a-b-b-c", true],
  ["a*b*c", "a-c-b", false],
  ["ab*ba", "aba", false],
  ["a.c", "abc", false],
  ["", "", true],
  ["", "x", false],
  ["*", "", true],
])("the pattern %j and the name %j: %s", (pattern, name, fits) => {
  expect(matchesWildcard(pattern, name)).toBe(fits);
});

test("everything has to fit, and what has no key fits only patterns that say so", () => {
  const limits = { services: ["Shop*", "Till"], keys: ["user-*"] };
  expect(isWithinRestrictions(limits, { service: "Till", key: "user-1", scope: "eu" })).toBe(true);
  expect(isWithinRestrictions(limits, { service: "Bank", key: "user-1" })).toBe(false);
  expect(isWithinRestrictions(limits, { service: "Till", key: "admin" })).toBe(false);
  expect(isWithinRestrictions(limits, { service: "Till" })).toBe(false);
  expect(isWithinRestrictions({ keys: ["user-*", ""] }, { service: "Till" })).toBe(true);
  expect(isWithinRestrictions(undefined, { service: "Till" })).toBe(true);
});

const EITHER = { anyOf: [{ services: ["Chat"], scopes: ["acme"] }, { scopes: ["eu"] }] };

test.each([
  [{ scopes: ["acme"] }, [true, false, false, false]],
  [{ scopes: ["a*", ""] }, [true, false, true, false]],
  [{ scopes: ["*"], keys: ["*"] }, [true, true, true, true]],
  [{ services: ["Ch*"] }, [true, true, true, true]],
  [{ services: ["Shop"] }, [false, false, false, false]],
  [{ scopes: ["acme"], keys: ["ada*"] }, [false, false, false, false]],
  [EITHER, [true, false, false, false]],
])("a token with %j may list only what it sees whole", (limits, allowed) => {
  const ranges = [{ scope: "acme" }, { scope: "us" }, { scope: undefined }, "all-scopes"] as const;

  expect(ranges.map((range) => mayListObjects(limits, "Chat", range))).toEqual(allowed);
});

const MIXED = { anyOf: [{ scopes: ["acme"] }, { services: ["Chat"], keys: ["bob*", "ada*"] }] };

test("of several roles, only those for the service and scope of a call give it keys", () => {
  const calls = [{ scope: "acme" }, { scope: "beta" }].map((each) => ({
    service: "Chat",
    ...each,
  }));

  expect(calls.map((call) => allowedKeyPatterns(MIXED, call))).toEqual([
    undefined,
    ["ada*", "bob*"],
  ]);
});

test("a role for some keys adds no rules and no counters to a role for one scope", () => {
  const names = ["*", "acme/bob", "beta", "beta/bob"];

  expect(names.filter((name) => seesRule(MIXED, name, () => false))).toEqual(["*", "acme/bob"]);
  expect(names.filter((name) => seesLimit(MIXED, name, () => false))).toEqual(["acme/bob"]);
});

test("a token for one service sees no rule that names a tenant below a limit", () => {
  const names = ["*", "mail", "mail/*", "mail/ada"];

  const seen = names.filter((name) => seesRule({ services: ["Model"] }, name, () => true));

  expect(seen).toEqual(["*", "mail", "mail/*"]);
});

test.each<[TokenRestrictions | undefined, TokenRestrictions, object | undefined]>([
  [undefined, { keys: ["a", ""] }, { keys: ["a", ""] }],
  [{ services: ["S"], keys: ["a*"] }, { keys: ["ab*", ""] }, { services: ["S"], keys: ["ab*"] }],
  [{ keys: ["a*"] }, { keys: ["ab", "b"] }, undefined],
  [{ keys: ["ab"] }, { keys: ["a*"] }, undefined],
  [{ scopes: ["a"] }, { scopes: [""] }, undefined],
  [
    { anyOf: [{ scopes: ["a"] }, { scopes: ["b"], keys: ["k"] }] },
    { scopes: ["b"] },
    { scopes: ["b"], keys: ["k"] },
  ],
])("a token with %j that asks for %j gives %j", (limits, wanted, expected) => {
  expect(narrowRestrictions(limits, wanted)).toEqual(expected);
});
