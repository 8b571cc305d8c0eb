import { expect, test } from "vitest";
import { isCorruption } from "#engine";

test.each([
  [new Error("block checksum mismatch"), true],
  [new Error("The write failed", { cause: new Error("Bad table magic number") }), true],
  [new Error("No space left on device. The file may be corrupted"), false],
  [new Error("The store is closed"), false],
  ["corrupt", false],
])("%s shows damage: %s", (error, expected) => {
  expect(isCorruption(error)).toBe(expected);
});
