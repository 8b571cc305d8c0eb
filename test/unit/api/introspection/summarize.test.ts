import { expect, test } from "vitest";
import type { Row } from "#api/introspection/lists/row-source";
import { summarizeInvocations } from "#api/introspection/lists/summarize";

const RUNNING = { service: "Shop", handler: "buy", state: "running", deployment: null, count: 2 };

test.each<[readonly Row[], boolean, string]>([
  [[], true, "Nothing is under way."],
  [[RUNNING], true, "2 are running."],
  [[], false, "Still counting; nothing runs at this moment."],
  [[RUNNING], false, "2 are running; what waits or has ended is not counted yet."],
])("%j, counted as a whole: %s", async (open, isWhole, sentence) => {
  const answers = [open];
  const read = async () => answers.shift() ?? [];

  const source = { table: "runs", isWhole, read, readAfter: read, recall: async () => [] };
  const summary = await summarizeInvocations(source);

  expect(summary.sentence).toBe(sentence);
});

test("the histograms read the latest invocations once", async () => {
  const statements: string[] = [];
  const read = async (...parameters: unknown[]) => {
    statements.push(String(parameters.at(-1)));
    return [];
  };

  await summarizeInvocations({ table: "runs", isWhole: true, read, readAfter: read, recall: read });

  const histograms = statements.filter((sql) =>
    /epoch_us\(completed_at\) \/\/.* AS step/.test(sql),
  );
  expect(histograms.filter((sql) => !sql.includes("completed_at <"))).toHaveLength(1);
});
