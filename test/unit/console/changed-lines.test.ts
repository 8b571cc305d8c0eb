import { expect, test } from "vitest";
import { compareLines } from "#console/model/changed-lines";

test.each([
  ["a line in the middle", "a\nb\nc", "a\nB\nc", 1, 1],
  ["a line more that repeats the one before", "a\na", "a\na\na", 2, 0],
  ["no difference", "a\nb", "a\nb", 2, 0],
  ["nothing in common", "a", "b\nc", 0, 0],
])("%s", (_, old, next, sameFirst, sameLast) => {
  expect(compareLines(old, next)).toMatchObject({ sameFirst, sameLast });
});
