import { expect, test } from "vitest";
import { fitsPattern } from "#base/fits-pattern";
import { isWithin } from "#security/permissions/limits";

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
