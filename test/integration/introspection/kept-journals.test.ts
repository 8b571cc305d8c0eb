// A second statement over all journals reads only those that have changed, and answers the same.
import { json } from "node:stream/consumers";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { Introspection } from "#api/introspection/index";
import type { InvocationId } from "#core/model/index";
import { idIn } from "#fixtures/partition-cluster";
import { PartitionTables } from "#runtime/partition-store/index";
import { UNRESTRICTED_VISIBILITY } from "#security/permissions/view";
import { IndexedCluster, idsFound } from "./indexed-cluster.ts";
import { rowsOf } from "./introspection-harness.ts";

const BY_ID = "SELECT id, count(*) AS n, max(appended_at) FROM sys_journal GROUP BY id ORDER BY id";
let life: IndexedCluster;
let keeping: Introspection;
let scanning: Introspection;

const change = (
  id: InvocationId,
  kind: "attach-invocation" | "purge-journal" | "purge-invocation",
) => life.cluster.node(1).host.request(id, { kind, invocationId: id });

async function run(id: InvocationId): Promise<void> {
  await life.send(id, "echo");
  await change(id, "attach-invocation");
}

/** Checks the answer, and returns which journals were read for it. */
async function readFor(sql: string): Promise<readonly string[] | "all"> {
  const reads = vi.spyOn(PartitionTables.prototype, "journalRuns");
  const rows = await rowsOf(keeping, sql);
  const ids = reads.mock.calls.map(([id]) => id);
  reads.mockRestore();
  expect(rows).toEqual(await rowsOf(scanning, sql));
  expect(rows).not.toEqual([]);
  if (ids.includes(undefined)) return "all";
  // Those that the recording has left to the invoker may change at any time.
  const running = await idsFound(keeping, "running,failing,queued");
  return ids.flatMap((id) => (id === undefined || running.includes(id) ? [] : id)).sort();
}

beforeAll(async () => {
  life = await IndexedCluster.start();
  await run(idIn(0, "first"));
  [keeping, scanning] = [life.open(1, true), life.open(1, false)];
  await idsFound(keeping, "");
});

afterAll(() => life.close());

test("journals that are new, longer, purged or made again are read, and no others", async () => {
  const [added, held, purged, again] = ["added", "held", "purged", "again"].map((name, place) =>
    idIn(place % 3, name),
  ) as [InvocationId, InvocationId, InvocationId, InvocationId];
  await Promise.all([run(purged), run(again), life.send(held, "hold")]);
  await life.cluster.node(1).invoker.whenRunning(held);
  expect(await readFor(BY_ID)).toBe("all");
  expect(await readFor(BY_ID)).toEqual([]);

  life.cluster.node(1).invoker.finish(held);
  await change(held, "attach-invocation");
  await change(purged, "purge-journal");
  await change(again, "purge-invocation");
  await Promise.all([run(added), run(again)]);

  expect(await readFor(BY_ID)).toEqual([added, held, purged, again].sort());
  await change(added, "purge-invocation");
  expect(await readFor(BY_ID)).toEqual([]);
});

test("a statement about some entries uses what is kept, but leaves nothing", async () => {
  const inputs = "SELECT count(*) AS n FROM sys_journal WHERE entry_type = 'Command: Input'";

  expect([await readFor(inputs), await readFor(inputs)]).toEqual(["all", "all"]);
  expect(await readFor("SELECT DISTINCT entry_type FROM sys_journal ORDER BY 1")).toBe("all");
  expect(await readFor(inputs)).toEqual([]);
  expect(await readFor(BY_ID)).toEqual([]);
});

test("statements that follow each other at once read nothing again", async () => {
  const reads = vi.spyOn(PartitionTables.prototype, "journalRuns");
  onTestFinished(() => reads.mockRestore());

  for (let count = 0; count < 10; count++) await rowsOf(keeping, BY_ID);

  expect(reads.mock.calls.filter(([id]) => id === undefined)).toEqual([]);
});

test("payloads are not kept, and many changes are read by a scan", async () => {
  const sizes = "SELECT sum(length(entry_json)) AS n FROM sys_journal";
  expect([await readFor(sizes), await readFor(sizes)]).toEqual(["all", "all"]);

  for (let count = 0; count < 40; count++) await run(idIn(count % 3, `many ${count}`));

  expect(await readFor(BY_ID)).toBe("all");
});

test("a token with limits gets nothing of what is kept for all", async () => {
  await readFor(BY_ID);
  const view = { ...UNRESTRICTED_VISIBILITY, limits: { services: ["Elsewhere"] } };

  const { chunks } = await keeping.query(BY_ID, "json", { view });

  expect(await json(chunks)).toEqual({ rows: [] });
});
