import { expect, test } from "vitest";
import { keyPrefixOfUser, storedIdempotencyKey } from "#core/model/security/end-user-keys";

const PREFIX = "end-user:abcdefghijklmnopqrstuv:";

test("a user's prefix has 22 characters of the hash", () => {
  expect(keyPrefixOfUser("abcdefghijklmnopqrstuvwxyz")).toBe(PREFIX);
});

test.each([
  ["k", PREFIX, `${PREFIX}k`],
  ["end-user:k", undefined, "end-user:k"],
  [PREFIX, undefined, `end-user::${PREFIX}`],
  [`end-user::${PREFIX}`, undefined, `end-user::end-user::${PREFIX}`],
])("the key %s of %s is stored as %s", (given, prefix, stored) => {
  expect(storedIdempotencyKey(given, prefix)).toBe(stored);
});
