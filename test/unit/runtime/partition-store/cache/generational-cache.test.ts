import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { CacheBudget, GenerationalCache } from "#runtime/partition-store/cache/generational-cache";

const WEIGHT_MAX = 20;
const WEIGHT_OF_ONE_MAX = 10;

const step = fc.record({
  what: fc.constantFrom("set", "get", "delete", "trim"),
  key: fc.constantFrom(..."abcdefghijklmnop"),
  weight: fc.integer({ min: 1, max: WEIGHT_OF_ONE_MAX }),
});

describe("a cache in two generations", () => {
  test("holds what was set or nothing, and no more than two generations", async () => {
    const property = fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const cache = new GenerationalCache<{ weight: number }>(
        new CacheBudget(WEIGHT_MAX),
        ({ weight }) => weight,
      );
      const set = new Map<string, { weight: number }>();
      for (const { what, key, weight } of steps) {
        if (what === "set") {
          const value = { weight };
          set.set(key, value);
          cache.set(key, value);
        } else if (what === "delete") {
          set.delete(key);
          cache.delete(key);
        } else if (what === "get") {
          const value = cache.get(key);
          if (value !== undefined) expect(value).toBe(set.get(key));
        }
        cache.trim();
      }
      const held = [...set.keys()].flatMap((key) => cache.get(key) ?? []);
      const total = held.reduce((sum, { weight }) => sum + weight, 0);
      expect(total).toBeLessThan(2 * (WEIGHT_MAX + WEIGHT_OF_ONE_MAX));
    });
    await fc.assert(property, { numRuns: 500 });
  });

  test("keeps what is used and drops what is not", () => {
    const cache = new GenerationalCache<number>(new CacheBudget(3), () => 1);
    cache.set("used", 1);
    cache.set("unused", 2);
    for (let i = 0; i < 20; i++) {
      cache.set(`${i}`, i);
      expect(cache.get("used")).toBe(1);
      cache.trim();
    }
    expect(cache.get("unused")).toBeUndefined();
  });
});

test("age does not shorten the generations of a busy cache", () => {
  const budget = new CacheBudget(WEIGHT_MAX);
  budget.add(WEIGHT_MAX, 0);
  expect(budget.turn()).toBe(1);

  budget.age();
  expect(budget.turn()).toBe(1);
  budget.age();
  expect(budget.turn()).toBe(2);
});
