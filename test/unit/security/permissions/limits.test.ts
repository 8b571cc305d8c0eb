import { expect, test } from "vitest";
import { fitsPattern } from "#base/fits-pattern";
import { isWithin, mayList } from "#security/permissions/limits";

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
  expect(fitsPattern(pattern, name)).toBe(fits);
});

test("everything has to fit, and what has no key fits only patterns that say so", () => {
  const limits = { services: ["Shop*", "Till"], keys: ["user-*"] };
  expect(isWithin(limits, { service: "Till", key: "user-1", scope: "eu" })).toBe(true);
  expect(isWithin(limits, { service: "Bank", key: "user-1" })).toBe(false);
  expect(isWithin(limits, { service: "Till", key: "admin" })).toBe(false);
  expect(isWithin(limits, { service: "Till" })).toBe(false);
  expect(isWithin({ keys: ["user-*", ""] }, { service: "Till" })).toBe(true);
  expect(isWithin(undefined, { service: "Till" })).toBe(true);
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

  expect(ranges.map((range) => mayList(limits, "Chat", range))).toEqual(allowed);
});
