import { expect, test, vi } from "vitest";
import { findStetDetails, type QueryRows } from "#runtime/replay-check/recorded-calls";

test.each([
  [0, 0],
  [500, 1],
  [501, 2],
])("the details of %i journals take %i queries", async (length, count) => {
  const ids = Array.from({ length }, (_, at) => `inv_${at}`);
  const ask = vi.fn(async (query: string) =>
    (query.match(/inv_\d+/g) ?? []).map((id) => ({
      id,
      library_order: "2",
      kept_random_seed: "ffffffff00000010",
    })),
  );

  expect([...(await findStetDetails(ask as QueryRows, ids))]).toEqual(
    ids.map((id) => [id, { libraryOrder: "2", randomSeed: { high: 2 ** 32 - 1, low: 16 } }]),
  );
  expect(ask).toHaveBeenCalledTimes(count);
});
