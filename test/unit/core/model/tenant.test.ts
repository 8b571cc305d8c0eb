import { expect, test } from "vitest";
import { coversTenant, isKeyOfTenant, tenantWithoutScope } from "#core/model/security/tenant";

const ofKeys = (...keys: string[]) => tenantWithoutScope(keys);
const ADA = ofKeys("users/ada", "users/ada/*", "", "7");

test.each([
  ["users/ada", true],
  ["users/ada/7/report", true],
  ["audit/users/ada", false],
  ["7", true],
  ["import/7", false],
  ["users/adam", false],
  ["users/users/ada", false],
  ["users/bob/users/ada", false],
  ["", false],
])("the name %j is Ada's: %s", (name, expected) => {
  expect(isKeyOfTenant(ADA, name)).toBe(expected);
});

test.each([
  ["acme", "acme", true],
  ["acme", ADA, false],
  [ADA, "", false],
  [ofKeys("b", "a"), ofKeys("a", "b", "a"), true],
  [ofKeys("a", "b"), ofKeys("a"), true],
  [ofKeys("a"), ofKeys("a", "b"), false],
  [ofKeys("rooms/*"), ofKeys("rooms/1"), true],
  [ofKeys("rooms/1"), ofKeys("rooms/*"), false],
  ["", ADA, true],
  ["", "acme", false],
])("%s covers %s: %s", (tenant, owner, expected) => {
  expect(coversTenant(tenant, owner)).toBe(expected);
});
