// Looking at the use of limits must not grow faster than their keys and rules.
import { expect, test, vi } from "vitest";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { type Page, readLevels } from "#runtime/partition/limit-usage/level-use";

test("a scan lists the levels in memory once, however many pages it has", async () => {
  const rates = [{ unit: "calls", count: 100, periodMs: 60_000 }];
  const rules = [limitRule("a", { concurrency: 3 }), limitRule("a/*", { rates })];
  const limits = await LimitPartitions.open(rules);
  const paths = Array.from({ length: 9 }, (_, key) => `a/k${(key * 4) % 9}`);
  for (const limit of paths) await limits.call(limit, { limit });
  const { home } = limits;
  const listings = vi.spyOn(home.store.flow, "pathsInUse");
  const scan = async () => {
    const found: string[] = [];
    for (let after: string | null = ""; after !== null; ) {
      const page: Page<{ path: string }> = await readLevels(home, after, home.nowMs, 2);
      found.push(...page.rows.map(({ path }) => path));
      after = page.next;
    }
    return found;
  };

  expect(await scan()).toEqual(["a", ...paths.toSorted()]);
  expect(listings).toHaveBeenCalledTimes(1);
  await limits.call("late", { limit: "a/late" });
  expect(await scan()).toContain("a/late");
});
