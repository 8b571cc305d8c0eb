import { expect, test } from "vitest";
import { isStreamOfTenant, narrowTenant, tenantWithoutScope } from "#core/model/security/tenant";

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
  [undefined, undefined, undefined],
  [undefined, "acme", "acme"],
  [undefined, "", ""],
  [undefined, ADA, ADA],
  ["", ADA, ADA],
  [ofKeys("rooms/*", "a"), ofKeys("rooms/1", "b"), '["rooms/1"]'],
  [ofKeys("b", "a"), ofKeys("a", "b", "c"), '["a","b"]'],
  [ofKeys("a"), ofKeys("b"), "[]"],
])("a batch of %j and %j is confined to %j", (a, b, expected) => {
  expect([narrowTenant(a, b), narrowTenant(b, a)]).toEqual([expected, expected]);
});
