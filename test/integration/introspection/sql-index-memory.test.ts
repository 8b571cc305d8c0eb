// The SQL index keeps to its budget of memory, and answers the same within it.
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { QueryEngine, quoteSqlString } from "#api/introspection/engine/query-engine";
import { databaseAndWalPaths, sqlIndexPaths } from "#api/introspection/sql-index/index-paths";
import { openRocksDbEngine } from "#engine";
import { idIn } from "#fixtures/partition-cluster";
import { IndexedCluster, idsFound } from "./indexed-cluster.ts";
import { rowsOf } from "./introspection-harness.ts";

const MIB = 1024 * 1024;
let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "budget-"));
});

afterEach(() => rmSync(folder, { recursive: true, force: true }));

test("the engine gives back what files have, and statements keep all their memory", async () => {
  const path = join(folder, "numbers.db");
  const settings = { memoryBytesMax: 256 * MIB, spillFolder: undefined };
  const engine = await QueryEngine.open({ ...settings, databasePaths: databaseAndWalPaths(path) });
  const connection = await engine.connect();
  onTestFinished(() => {
    connection.close();
    engine.close();
  });
  const numberOf = async (sql: string) => Number((await connection.read(sql))[0]?.[0]);
  const usedBytes = () => numberOf("SELECT sum(memory_usage_bytes) FROM duckdb_memory()");
  const hashes = "AS SELECT hash(range) AS number FROM range(1000000)";
  await connection.run(`ATTACH ${quoteSqlString(path)} AS file`);
  await connection.run(`CREATE TABLE file.numbers ${hashes}; CHECKPOINT file`);
  await connection.read("SELECT sum(number) FROM file.numbers");
  expect(await usedBytes()).toBeGreaterThan(6 * MIB);

  await engine.trim(2 * MIB);
  expect(await usedBytes()).toBeLessThanOrEqual(2 * MIB);

  await Promise.all([engine.trim(2 * MIB), connection.run(`CREATE TABLE numbers ${hashes}`)]);
  // This table has no file, and stays.
  await engine.trim(2 * MIB);
  expect(await numberOf("SELECT count(*) FROM numbers JOIN file.numbers AS f USING (number)")).toBe(
    1e6,
  );
  await expect(connection.run("SET enable_external_access = true")).rejects.toThrow(/locked/);
});

test("an index without room writes each change to its file, and has the same rows", async () => {
  const engine = await openRocksDbEngine(join(folder, "store"));
  const life = await IndexedCluster.start([1], engine);
  try {
    const ask = "SELECT id, target, created_at FROM sys_invocation ORDER BY id";
    const indexed = life.open(1, true, join(folder, "index"), { bytesMax: 1 });
    const built = rowsOf(indexed, ask);
    for (const partition of [0, 1, 2, 3]) await life.send(idIn(partition, "early"), "hold");
    await built;
    const [path = ""] = sqlIndexPaths(join(folder, "index"));
    const writtenAtMs = statSync(path).mtimeMs;

    await life.send(idIn(1, "late"), "hold", "order 4711");

    expect(await rowsOf(indexed, ask)).toEqual(await rowsOf(life.open(1, false), ask));
    expect(statSync(path).mtimeMs).not.toBe(writtenAtMs);
    expect(await idsFound(indexed, "input:4711")).toEqual([idIn(1, "late")]);
  } finally {
    await life.close();
    await engine.close();
  }
});

// Node 1 leads, and node 3 has no replica.
test.each([1, 3])("very many attempts reach the index of node %i in pieces", async (nodeId) => {
  const life = await IndexedCluster.start();
  onTestFinished(() => life.close());
  const { invoker } = life.cluster.node(1);
  const ids = Array.from({ length: 2_400 }, (_, index) => idIn(0, `held ${index}`));
  await Promise.all(ids.map((id) => life.send(id, "hold")));
  await Promise.all(ids.map((id) => invoker.whenRunning(id)));
  // Together they are as large as those of a long outage.
  const lastAttemptServer = "x".repeat(30_000);
  const statusOf = invoker.status.bind(invoker);
  invoker.status = (id) => {
    const status = statusOf(id);
    return status && { ...status, lastAttemptServer };
  };

  const ask = "SELECT count(*) AS n FROM sys_invocation WHERE length(last_attempt_server) > 1000";
  expect(await rowsOf(life.open(nodeId, true), ask)).toEqual([{ n: ids.length }]);
  expect(life.cluster.node(nodeId).host.feed.hasListener).toBe(true);
});
