import { expect, test, vi } from "vitest";
import { systemScheduler } from "#async/timers";
import type { Conditions } from "#core/conditions/condition-table";
import { watchAuthorityKey } from "#security/ca/key-watch";

test.each([
  [1, []],
  [2, [{}]],
])("after %i failed requests for the authority's key, the warnings are %j", async (count, all) => {
  const replaced = Promise.withResolvers<unknown>();
  const replace = (_code: string, warnings: unknown) => replaced.resolve(warnings);
  const isKeyThere = vi.fn().mockResolvedValue(true);
  for (let i = 0; i < count; i++) isKeyThere.mockRejectedValueOnce(new Error("timeout"));

  const conditions = { replace } as unknown as Conditions;
  const stop = watchAuthorityKey({
    scheduler: systemScheduler,
    conditions,
    intervalMs: 1,
    isKeyThere,
  });

  expect(await replaced.promise.finally(stop)).toEqual(all);
});
