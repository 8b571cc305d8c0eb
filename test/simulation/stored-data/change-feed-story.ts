import type { TestPartition } from "#fixtures/partition";

/** Turns the change feed on, so that the rest of the story leaves changes behind. */
export async function changeFeed(partition: TestPartition): Promise<void> {
  const settings = { feedId: 7, only: undefined, retentionMs: 2 ** 40, bytesMax: 20_000 };
  await partition.apply({ kind: "configure-changes", revision: 1, settings, requestId: undefined });
  const from = { name: "s3://changes", position: { number: 0, mark: 7 }, plannedUpTo: undefined };
  const move = { feedId: 7, from, to: { ...from, plannedUpTo: 1 }, requestId: undefined };
  await partition.apply({ kind: "move-change-sink", ...move });
}
