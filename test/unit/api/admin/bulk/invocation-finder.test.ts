// An operation on many invocations must not take what an old index has for all of them.
import { expect, test } from "vitest";
import type { QueryRunner } from "#api/admin/admin-services";
import { InvocationFinder } from "#api/admin/bulk/invocation-finder";
import { encodeJson } from "#base/json-bytes";

function pageOf(behind_since: string) {
  const answer = encodeJson({ indexing: null, behind_since, ids: ["inv_1"], next_page: null });
  const index = { ask: async () => answer } as unknown as QueryRunner;
  const beforeMs = Date.parse("2026-12-26T10:00:05.000Z");
  return new InvocationFinder(index).page([], { beforeMs, after: undefined, limit: 10 });
}

test("an index that fell behind before the operation began is refused", async () => {
  await expect(pageOf("2026-12-26T10:00:04.999Z")).rejects.toMatchObject({
    code: "QUERY_UNAVAILABLE",
  });
});

test("one that fell behind later has all that the operation is about", async () => {
  expect(await pageOf("2026-12-26T10:00:05.000Z")).toEqual({ ids: ["inv_1"], next: undefined });
});
