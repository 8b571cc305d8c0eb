import { expect, test } from "vitest";
import { listStreams } from "#api/admin/views/stream-view";
import { streamIdOf } from "#core/model/index";
import type { StreamHead } from "#core/state-machine/streams/stream-rows";
import type { PartitionTables } from "#runtime/partition-store/index";

const PLACE = { position: 0, hash: 0, bytes: 0, count: 0 };
const ALL = { prefix: "", scope: undefined, after: undefined, limit: 100, limits: undefined };

function headOf(name: string, own: Partial<StreamHead> = {}): StreamHead {
  return {
    ...{ name, scope: undefined, contentType: "application/json", born: 1, isClosed: false },
    ...{ createdAtMs: 0, touchedAtMs: 0, retentionMs: 1_000, timerMs: 0, keptBytes: undefined },
    ...{ start: PLACE, end: PLACE, ttlMs: undefined, expiresAtMs: undefined, order: undefined },
    ...{ owner: undefined, writer: undefined, producers: [], cuts: [], pastDrafts: [] },
    ...{ discarded: [], waiting: [], ...own },
  };
}

function partitionWith(heads: Iterable<StreamHead>) {
  const id = streamIdOf(headOf("any"));
  const tables: Pick<PartitionTables, "streams"> = {
    async *streams() {
      for (const head of heads) yield [id, head];
    },
  };
  return { tables: async () => tables as PartitionTables };
}

test("a list leaves out a stream that has expired before its timer has fired", async () => {
  const partition = partitionWith([headOf("old", { expiresAtMs: 5 }), headOf("new")]);

  const { streams } = await listStreams(partition, ALL, { nowMs: 5 });

  expect(streams.map(({ name }) => name)).toEqual(["new"]);
});

test("a search that finds nothing among a million streams ends its page early", async () => {
  let looks = 0;
  function* million() {
    while (looks++ < 1_000_000) yield headOf("other");
  }

  const page = await listStreams(partitionWith(million()), { ...ALL, prefix: "x" }, { nowMs: 0 });

  expect(page).toEqual({ streams: [], next: expect.any(String) });
  expect(looks).toBeLessThan(10_000);
});
