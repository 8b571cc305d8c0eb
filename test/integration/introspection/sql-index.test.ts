// Queries by the copy that the query process keeps, beside queries that read every row.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Introspection } from "#api/introspection/index";
import { eventually } from "#fixtures/eventually";
import { idIn } from "#fixtures/partition-cluster";
import { IndexedCluster } from "./indexed-cluster.ts";
import { rowsOf } from "./introspection-harness.ts";

const TABLES = ["sys_invocation", "sys_invocation_status", "sys_invocation_state"] as const;
/** Tables that are made of the same rows. */
const DERIVED = [
  "SELECT * FROM sys_vqueues ORDER BY entry_id",
  "SELECT * FROM sys_locks ORDER BY acquired_by",
  "SELECT id, service_name, lock_name, num_inbox, num_finished FROM sys_vqueue_meta ORDER BY id",
  "SELECT id, num_inbox, status, head_entry_id, blocked_on FROM sys_scheduler ORDER BY id",
];

let life: IndexedCluster;
let indexedCluster: Introspection;
let scanned: Introspection;

beforeAll(async () => {
  life = await IndexedCluster.start();
  indexedCluster = life.open(1, true);
  scanned = life.open(1, false);
});

afterAll(() => life.close());

/** Status of each invocation, after comparing the copy with reading everything. */
async function compareBothWays(): Promise<ReadonlyMap<unknown, unknown>> {
  const rows = new Map<string, readonly Record<string, unknown>[]>();
  for (const table of TABLES) {
    const sql = `SELECT * FROM ${table} ORDER BY id`;
    rows.set(table, await rowsOf(indexedCluster, sql));
    expect(rows.get(table)).toEqual(await rowsOf(scanned, sql));
  }
  for (const sql of DERIVED) {
    const derived = await rowsOf(indexedCluster, sql);
    expect(derived).not.toHaveLength(0);
    expect(derived).toEqual(await rowsOf(scanned, sql));
  }
  return new Map(rows.get("sys_invocation")?.map(({ id, status }) => [id, status]));
}

describe("the copy of invocations", () => {
  test("has rows of every status", async () => {
    const statuses = new Set((await compareBothWays()).values());

    expect([...statuses].sort()).toEqual([
      "completed",
      "paused",
      "pending",
      "ready",
      "scheduled",
      "suspended",
    ]);
  });

  test("follows what happens to them", async () => {
    const { host, invoker } = life.cluster.node(1);
    const held = idIn(0, "new held");
    const [paused, killed, purged] = [
      idIn(1, "new paused"),
      idIn(2, "new killed"),
      idIn(1, "new purged"),
    ];
    const all = [held, paused, killed, purged];
    for (const id of all) await life.send(id, "hold");
    await Promise.all(all.map((id) => invoker.whenRunning(id)));
    const before = await compareBothWays();

    await host.request(paused, { kind: "pause-invocation", invocationId: paused });
    for (const id of [killed, purged]) {
      await host.request(id, { kind: "kill-invocation", invocationId: id });
    }
    await host.request(purged, { kind: "purge-invocation", invocationId: purged });
    invoker.finish(held);
    await host.request(held, { kind: "attach-invocation", invocationId: held });
    const after = await compareBothWays();

    expect(all.map((id) => before.get(id))).toEqual(["running", "running", "running", "running"]);
    expect(all.map((id) => after.get(id))).toEqual(["completed", "paused", "completed", undefined]);
  });

  test("is not needed where nothing can be written", async () => {
    const file = fileURLToPath(import.meta.url);
    const sql = "SELECT count(*) AS n FROM sys_invocation";

    const found = await rowsOf(life.open(1, true, join(file, "sql")), sql);

    expect(found).toEqual(await rowsOf(scanned, sql));
  });

  test("has what comes back under the same id once", async () => {
    const id = idIn(0, "new again");
    const { host } = life.cluster.node(1);
    for (let i = 0; i < 2; i++) {
      await life.send(id, "echo");
      await host.request(id, { kind: "attach-invocation", invocationId: id });
      await compareBothWays();
      await host.request(id, { kind: "purge-invocation", invocationId: id });
    }
    await life.send(id, "echo");

    const rows = await rowsOf(
      indexedCluster,
      `SELECT id FROM sys_invocation WHERE id LIKE '${id}'`,
    );

    expect(rows).toEqual([{ id }]);
  });

  // The last one: a feed has one listener.
  test("is made before anybody asks if there are many, and only then", async () => {
    let looks = 0;
    const open = (isLarge: boolean) =>
      life.open(1, true, undefined, {
        isLarge: async () => ++looks > 0 && isLarge,
        lookMs: 20,
      });
    const [small, large] = [open(false), open(true)];

    await eventually(async () =>
      expect(await large.glance({ kind: "summary" }, 1_000)).toBeDefined(),
    );

    expect(looks).toBeGreaterThan(2);
    expect(await small.glance({ kind: "summary" }, 1_000)).toBeUndefined();
  });
});
