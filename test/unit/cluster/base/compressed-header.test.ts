import { expect, test } from "vitest";
import { EntryLengths, uncompressedLength } from "#base/compressed-header";

test.each([
  ["005a73f700000100", 264],
  ["005a73f7000001", 7],
  ["015a73f700000100", 8],
  ["005b73f700000100", 8],
  ["005a74f700000100", 8],
  ["005a73f800000100", 8],
])("the bytes %s stand for %i", (hex, length) => {
  expect(uncompressedLength(Buffer.from(hex, "hex"))).toBe(length);
});

test("only the first part of a split proposal has a header", () => {
  const [lengths, data] = [new EntryLengths(), Buffer.from("005a73f700000100", "hex")];
  const types = ["part", "part", "last-part", "normal"];

  expect(types.map((type) => lengths.next({ type, data }))).toEqual([264, 8, 8, 264]);
});
