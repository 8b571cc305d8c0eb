import { expect, test, vi } from "vitest";
import { findLibraryOrders, type QueryRows } from "#runtime/replay-check/recorded-calls";

test.each([
  [0, 0],
  [500, 1],
  [501, 2],
])("the orders of %i journals take %i queries", async (length, count) => {
  const ids = Array.from({ length }, (_, at) => `inv_${at}`);
  const ask = vi.fn(async (query: string) =>
    (query.match(/inv_\d+/g) ?? []).map((id) => ({ id, library_order: "2" })),
  );

  expect([...(await findLibraryOrders(ask as QueryRows, ids))]).toEqual(ids.map((id) => [id, "2"]));
  expect(ask).toHaveBeenCalledTimes(count);
});
