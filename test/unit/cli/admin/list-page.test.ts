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

test.for<[string, (poll: number) => object, number]>([
  ["stands still", () => ({ part: 0, invocations: 0 }), 1],
  ["fails and begins anew", (poll) => ({ part: (poll % 3) / 10, invocations: poll % 3 }), 1],
  ["reads partitions", (poll) => ({ part: Math.floor(poll / 20) / 10, invocations: 0 }), 0],
  ["reads one large partition", (poll) => ({ part: 0, invocations: poll }), 0],
])("a command that waits for an index which %s gives advice if needed", async ([, at, count]) => {
  let polls = 0;
  const notes: string[] = [];
  const run = {
    client: { call: async () => ({ indexing: ++polls < 100 ? at(polls) : null }) },
    environment: { terminal: { status: () => undefined }, pause: async () => undefined },
    note: (text: string) => notes.push(text),
  } as unknown as Parameters<typeof fetchInvocationPage>[0];

  await fetchInvocationPage(run, {});

  expect(notes).toEqual(Array(count).fill(expect.stringContaining("shows no progress")));
});
