import { expect, test } from "vitest";
import { fetchInvocationPage } from "#cli/admin/invocations/list-page";

test("a command says once that the index is behind, and again if that happens anew", async () => {
  const ages = ["10:00", "10:00", undefined, "10:05"];
  const notes: string[] = [];
  const run = {
    client: { call: async () => ({ indexing: null, behind_since: ages.shift() }) },
    environment: { terminal: { status: () => undefined } },
    note: (text: string) => notes.push(text),
  } as unknown as Parameters<typeof fetchInvocationPage>[0];

  while (ages.length > 0) await fetchInvocationPage(run, {});

  expect(notes).toEqual([expect.stringContaining("10:00"), expect.stringContaining("10:05")]);
});
