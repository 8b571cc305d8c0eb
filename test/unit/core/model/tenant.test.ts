import { expect, test } from "vitest";
import { coversTenant, isStreamOfTenant, tenantWithoutScope } from "#core/model/security/tenant";

const ofKeys = (...keys: string[]) => tenantWithoutScope(keys);
const ADA = ofKeys("users/ada", "users/ada/*", "", "7");

test.each([
  ["users/ada", true],
  ["report/users/ada/7", true],
  ["7", true],
  ["import/7", false],
  ["users/adam", false],
  ["users/users/ada", false],
  ["users/bob/users/ada", false],
  ["report/users/bob/users/ada", false],
  ["", false],
])("the stream %j is Ada's: %s", (name, expected) => {
  expect(isStreamOfTenant(ADA, name)).toBe(expected);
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
