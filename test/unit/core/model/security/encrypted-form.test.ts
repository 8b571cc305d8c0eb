import { expect, test } from "vitest";
import { encryptedKindOf } from "#core/model/security/encrypted-form";

test("bytes that only begin like the mark are not encrypted", () => {
  expect(encryptedKindOf(new Uint8Array(44).fill(0xf5))).toBeUndefined();
});
