// Method: the search asks made-up partitions, whose invocations are numbers that wait for others.
import { expect, test } from "vitest";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import type { WaitEdgesRequest } from "#runtime/partition/leadership/wait-edges";
import { WaitGraph, type WaitSearchServices } from "#runtime/partition/leadership/wait-graph";

const idOf = (number: number) => `${number}` as InvocationId;

/** Only the invocation `queued` needs a slot of `full`. Partition 3 has no leader. */
function clusterOf(nextOf: (number: number) => readonly number[], queued: number, answerMs = 0) {
  const counts = { requests: 0, ids: 0, nowMs: 0, draws: 0 };
  const asker: WaitSearchServices = {
    clock: { nowMs: () => counts.nowMs, monotonicMs: () => counts.nowMs },
    random: {
      nextBelow: () => 1_999 * counts.draws++,
      nextBytes: (count) => new Uint8Array(count),
    },
    partitionOf: (id) => (Number(id) < 0 ? 3 : Number(id) % 3),
    inspect: async ({ partitionId, request }) => {
      if (partitionId === 3) throw new ServerError("PARTITION_UNAVAILABLE", "No leader");
      const { ids } = request as WaitEdgesRequest;
      counts.requests++;
      counts.ids += ids.length;
      counts.nowMs += answerMs;
      const edges = ids.map((id) => {
        return {
          id,
          levels: Number(id) === queued ? ["full"] : [],
          next: nextOf(Number(id)).map(idOf),
        };
      });
      return Buffer.from(JSON.stringify(edges));
    },
  };
  const search = async (...roots: number[]) => {
    const graph = await WaitGraph.search(asker, roots.map(idOf));
    return roots.filter((root) => graph.dependsOn(idOf(root), "full"));
  };
  return { counts, search };
}

test("it finds all that depend on a level, through a cycle and beside a partition that is away", async () => {
  const next: Record<number, number[]> = { 0: [4, -1], 1: [0], 2: [5], 4: [1, 7], 5: [2] };

  expect(await clusterOf((number) => next[number] ?? [], 7).search(0, 1, 2)).toEqual([0, 1]);
});

test("1,000 holders with a child each cost two requests to each partition", async () => {
  const { counts, search } = clusterOf((number) => (number < 1_000 ? [number + 1_000] : []), 1_500);

  expect(await search(...Array(1_000).keys())).toEqual([500]);
  expect(counts).toMatchObject({ requests: 6, ids: 2_000 });
});

test.each([
  [0, 32],
  [300, 4],
])("an endless chain with answers after %i ms ends at depth %i", async (answerMs, depth) => {
  const { counts, search } = clusterOf((number) => [number + 1], -1, answerMs);

  expect(await search(0)).toEqual([]);
  expect(counts.requests).toBe(depth);
});

test("of too many children it asks about a part, and later about the others", async () => {
  const children = Array.from({ length: 5_000 }, (_, index) => index + 1);
  const { counts, search } = clusterOf((number) => (number === 0 ? children : []), 1_500);

  expect(await search(0)).toEqual([]);
  expect(counts.ids).toBe(2_001);
  expect(await search(0)).toEqual([0]);
});
