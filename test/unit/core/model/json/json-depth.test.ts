import { expect, test } from "vitest";
import { isDeeperThan, shortenText } from "#core/model/index";

function nested(levels: number): unknown {
  return JSON.parse("[".repeat(levels) + "]".repeat(levels));
}

test("levels count objects and lists, at any depth", () => {
  expect(isDeeperThan(1, 0)).toBe(false);
  expect(isDeeperThan(nested(3), 2)).toBe(false);
  expect(isDeeperThan(nested(4), 2)).toBe(true);
  expect(isDeeperThan({ a: 1, b: [{ c: null }] }, 2)).toBe(false);
  expect(isDeeperThan({ a: 1, b: [{ c: null }] }, 1)).toBe(true);
  expect(isDeeperThan(nested(100_000), 256)).toBe(true);
});

test("a shortened text says how much is missing, and holds whole characters", () => {
  expect(shortenText("abc", 3)).toBe("abc");
  expect(shortenText("abcd", 3)).toBe("abc… (1 more characters)");
  expect(shortenText("ab😀", 3)).toBe("ab… (2 more characters)");
});
