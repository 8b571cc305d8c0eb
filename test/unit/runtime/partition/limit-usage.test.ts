// Looking at the use of limits must not grow faster than their keys and rules.
import { expect, test, vi } from "vitest";
import { EMPTY_METER } from "#core/state-machine/flow-control/coordinator/meter";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { type LimitUsagePage, readLimitLevelUsage } from "#runtime/partition/limit-usage/level-use";
import {
  LIMIT_HISTORY_RULES_MAX,
  LimitUsageMonitor,
} from "#runtime/partition/limit-usage/limit-watch";
import { stub } from "../../stub.ts";

const UNPACED = { round: (_: string, read: (pace: unknown) => unknown) => read(async () => {}) };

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
    for (let after: string | null = ""; after !== null;) {
      const page: LimitUsagePage<{ path: string }> = await readLimitLevelUsage(
        home,
        after,
        home.nowMs,
        2,
      );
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

test("a home keeps the history of its busiest rules only, and metrics have all", async () => {
  const names = Array.from({ length: LIMIT_HISTORY_RULES_MAX + 5 }, (_, at) => `a/k${1_000 + at}`);
  const rules = names.map((name) => limitRule(name, { concurrency: 1 }));
  const limits = await LimitPartitions.open(rules, { isApart: false });
  for (const limit of names) await limits.call(limit, { limit });
  await limits.call("waiting", { limit: names.at(-1) });
  const { home } = limits;
  const tables = await home.tables();
  const host = {
    rules: { known: rules },
    partitionOf: () => 0,
    view: () => ({ store: home.store, tables }),
    flush: async () => undefined,
    scans: UNPACED,
    inspect: async ({ name }: { name: string }): Promise<Uint8Array> =>
      Buffer.from(JSON.stringify(await watch.inspectors[name]?.({ partitionId: 0 } as never, 0))),
  };
  const watch = new LimitUsageMonitor(host as never, {
    nowMs: () => home.nowMs,
    monotonicMs: () => 0,
  });

  await watch.sampleIfDue();

  const history = await watch.history();
  expect([watch.uses.length, history.length]).toEqual([names.length, LIMIT_HISTORY_RULES_MAX]);
  expect(history.find(({ pattern }) => pattern === names.at(-1))?.waiting.at(-1)).toBe(1);
});

test("health names five levels that stay closed, with the closing call but not its tenant", async () => {
  const rules = [limitRule("a/*", { backOffOn: ["429"] })];
  const { home, nowMs } = await LimitPartitions.open(rules, { isApart: false });
  const closed = { width: 1, sinceMs: nowMs - 600_000, closedUntilMs: nowMs + 1 };
  const closedBy = { invocationId: "inv_1", path: "a/1000/tenant" };
  // So many levels take two pages.
  const meters = Array.from({ length: 2_001 }, (_, at) => {
    const backOff = at === 0 ? { ...closed, closedBy } : closed;
    return [`a/${1_000 + at}`, { ...EMPTY_METER, backOff }] as const;
  });
  const scan = (_: unknown, after: string) => meters.filter(([path]) => path > after);
  const view = () => ({ store: home.store, tables: { paced: () => ({ scan }) } });
  const watch = new LimitUsageMonitor(
    stub({
      rules: { known: rules },
      partitionOf: () => 0,
      view,
      flush: async () => undefined,
      scans: UNPACED,
    }),
    { nowMs: () => nowMs, monotonicMs: () => 0 },
  );

  await watch.sampleIfDue();

  expect(watch.stuck).toEqual(["a/1000 (closed by inv_1)", "a/1001", "a/1002", "a/1003", "a/1004"]);
});
