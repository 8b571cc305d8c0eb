import { expect, test } from "vitest";
import { WriteBatch } from "#engine";

test("a batch hands out each byte of its arena once, and new memory for what does not fit", () => {
  const batch = new WriteBatch(Uint8Array.of(1, 2, 3));

  expect([1, 3, 2, 1].map((length) => batch.allocate(length).join(""))).toEqual([
    "1",
    "000",
    "23",
    "0",
  ]);
});
