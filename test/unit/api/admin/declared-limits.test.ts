import { expect, test } from "vitest";
import { awaitServiceSettingsApplied } from "#api/admin/declared-limits";
import { stub } from "../../stub.ts";

test.each([
  [{ "stet.expires-after": "30d" }, 1],
  [{ "stet.app-concurrency": "8" }, 1],
  [{}, 0],
])("a registration with %j waits for the partitions %i times", async (metadata, expected) => {
  let count = 0;
  const awaitLimits = async () => {
    count++;
    return [];
  };
  const service = { name: "Cart", type: "virtual-object", handlers: [], options: {}, metadata };
  const before = { document: { deployments: [] } };

  await awaitServiceSettingsApplied({ awaitLimits }, [stub(service)], stub(before));

  expect(count).toBe(expected);
});
