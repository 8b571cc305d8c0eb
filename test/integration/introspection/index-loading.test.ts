// Rows reach the engine in bulk and in pieces, and counts of them stay exact.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { EngineConnection } from "#api/introspection/engine/engine-connection";
import { QueryEngine } from "#api/introspection/engine/query-engine";
import { RowCache } from "#api/introspection/lists/row-cache";
import { type InvocationRowSource, timestampSql } from "#api/introspection/lists/row-source";
import {
  countEndedPerMinute,
  sumByBucket,
  timeBucketsEndingAt,
} from "#api/introspection/lists/timeline";
import { SqlIndexLink } from "#api/introspection/sql-index/index-link";
import { databaseAndWalPaths, sqlIndexPaths } from "#api/introspection/sql-index/index-paths";
import { SQL_INDEX_TABLE } from "#api/introspection/sql-index/index-store";
import { RowAppender } from "#api/introspection/sql-index/row-appender";
import { insertInCreationOrder } from "#api/introspection/sql-index/sorted-insert";
import { SqlIndex } from "#api/introspection/sql-index/sql-index";
import { encode } from "#base/wire-codec";
import { statusCodec } from "#core/records/row-codec";
import { objectTarget } from "#fixtures/partition-commands";
import { RowChangeWriter } from "#runtime/partition/sql-index-feed/change-buffer";
import { SqlIndexFeed } from "#runtime/partition/sql-index-feed/sql-index-feed";

const MIB = 1024 * 1024;
const EMPTY = new Uint8Array(0);
const MINUTE_START_MS = Date.UTC(2026, 0, 1);
let folder: string;
let engine: QueryEngine;
let connection: EngineConnection;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "loading-"));
  const databasePaths = sqlIndexPaths(folder).flatMap(databaseAndWalPaths);
  engine = await QueryEngine.open({
    memoryBytesMax: 256 * MIB,
    spillFolder: undefined,
    databasePaths,
  });
  connection = await engine.connect();
});

afterAll(() => {
  connection.close();
  engine.close();
  rmSync(folder, { recursive: true, force: true });
});

test("texts of all lengths arrive whole, also in buffers that were used before", async () => {
  const columns = [{ form: "text", words: [] }] as const;
  const texts = [1_025, 1_024, 65, 64, 13, 12, 4, 3, 1, 0].flatMap((length) =>
    ["a", "a", "ä", "😀", "\0", null].map((letter) => letter?.repeat(length) ?? null),
  );
  const many = Array.from({ length: 40 }, () => texts).flat();
  for (const batch of [many, ["no null in this batch"], texts.toReversed()]) {
    await connection.run("CREATE OR REPLACE TABLE texts (text VARCHAR)");
    const rows = new RowAppender(await connection.appendTo("texts", "memory"), columns);
    rows.append([
      batch.map((text, n) => (text && n % 7 === 0 ? Buffer.from(text) : (text ?? undefined))),
    ]);
    rows.close();

    expect((await connection.read("FROM texts")).flat()).toEqual(batch);
  }
});

test.each([1, 50, 5_000])(
  "a sort in pieces keeps all rows of %i times, in order",
  async (times) => {
    await connection.run(`
    CREATE OR REPLACE TABLE mixed AS
      SELECT make_timestamptz(range * 7919 % ${times}) AS created_at FROM range(5000);
    CREATE OR REPLACE TABLE sorted AS FROM mixed LIMIT 0`);
    const trim = vi.fn(async () => undefined);

    await insertInCreationOrder(
      connection,
      { from: "mixed", into: "sorted" },
      { bytesMax: MIB, trim },
    );

    const read = async (from: string) =>
      (await connection.read(`SELECT epoch_us(created_at) FROM ${from}`)).join();
    expect(await read("sorted")).toBe(await read("mixed ORDER BY 1"));
    // Each of two ranges is copied in two parts, and then sorted in five pieces.
    expect(trim).toHaveBeenCalledTimes(times === 1 ? 6 : 14);
  },
);

test("a sort caches no more of a large table than its budget", async () => {
  const [, path = ""] = sqlIndexPaths(folder);
  onTestFinished(async () => {
    await engine.drop("large");
    rmSync(path);
  });
  await connection.run(`
    ATTACH '${path}' AS large (BLOCK_SIZE 16384, ROW_GROUP_SIZE 2048);
    CREATE TABLE large.mixed (created_at TIMESTAMPTZ, id VARCHAR USING COMPRESSION uncompressed);
    INSERT INTO large.mixed
      SELECT make_timestamptz(range * 7919 % 32000), repeat(md5(range::VARCHAR), 4)
      FROM range(32000);
    CREATE TABLE large.sorted AS FROM large.mixed LIMIT 0;
    CHECKPOINT large`);
  const cached: number[] = [];
  const trim = async () => {
    const sql = "SELECT memory_usage_bytes FROM duckdb_memory() WHERE tag = 'BASE_TABLE'";
    cached.push(Number((await connection.read(sql))[0]?.[0]));
    await engine.trim(1);
  };
  await engine.trim(1);

  const tables = { from: "large.mixed", into: "large.sorted" };
  // As in the index, one transaction joins pieces that are smaller than a row group.
  await connection.run("BEGIN");
  await insertInCreationOrder(connection, tables, { bytesMax: 3 * MIB, trim });
  await connection.run("COMMIT");

  expect(Math.max(...cached)).toBeGreaterThan(MIB);
  expect(Math.max(...cached)).toBeLessThan(3 * MIB);
});

/** Opens an empty index of one partition, 50 s after the start of a minute. */
async function openIndex(): Promise<SqlIndex> {
  vi.useFakeTimers({
    now: MINUTE_START_MS + 50_000,
    toFake: ["Date", "setTimeout", "clearTimeout"],
  });
  const answer = { directory: undefined, storedIds: [], partitionIds: [0], isWhole: true };
  const index: SqlIndex = new SqlIndex({
    engine: async () => engine,
    paths: sqlIndexPaths(folder),
    tableContext: { serverVersion: "1" },
    bytesMax: 96 * MIB,
    isQuerying: () => false,
    keepsPayloads: false,
    onMemoryFull: () => undefined,
    send: (message) => {
      if (message.kind !== "index-request") return;
      index.accept({
        kind: "index-answer",
        requestId: message.requestId,
        answer,
        failure: undefined,
      });
    },
  });
  onTestFinished(async () => {
    vi.useRealTimers();
    await engine.drop("mirror");
  });
  await index.refresh();
  return index;
}

function endedAt(atMs: number, value = EMPTY): Uint8Array {
  return encode(statusCodec, {
    kind: "completed",
    metadata: {
      target: objectTarget("k"),
      idempotencyKey: undefined,
      limitKey: undefined,
      traceParent: undefined,
      restartedFrom: undefined,
      randomSeed: undefined,
      executionTimeMs: undefined,
      retention: { completionMs: 1, journalMs: 1 },
      invokedBy: { kind: "ingress" },
      createdAtMs: atMs,
      incarnation: 0,
    },
    modifiedAtMs: atMs,
    completedAtMs: atMs,
    runningAtMs: atMs,
    inboxedAtMs: undefined,
    pin: undefined,
    result: { kind: "success", value },
    journalLength: 0,
    commandCount: 0,
    eventCount: 0,
  });
}

/** Adds or removes an invocation that began and ended at this time. */
async function change(index: SqlIndex, kind: "new" | "removed", atMs: number): Promise<void> {
  const status = endedAt(atMs);
  const writer = new RowChangeWriter();
  const id = Buffer.from(`${atMs}`.padStart(24));
  const beforeMs = kind === "new" ? 0 : atMs;
  writer.add({ kind, partitionId: 0, id, beforeMs, awaits: 0, status, attempt: EMPTY });
  index.accept({ kind: "index-changes", bytes: writer.take() });
  await index.refresh();
}

test("a busy node counts only those parts of the last minutes again that have changed", async () => {
  const index = await openIndex();
  await connection.run(`INSERT INTO ${SQL_INDEX_TABLE} (completed_at)
    SELECT ${timestampSql(MINUTE_START_MS)} + to_milliseconds(range) FROM range(-60000, 50000, 5)`);
  const kept = new RowCache();
  const read = vi.fn((sql: string) => connection.readRows(sql));
  const source: InvocationRowSource = {
    table: SQL_INDEX_TABLE,
    isWhole: true,
    read,
    readAfter: (what, name, sql) => kept.whileSame(name, { sql, read }, index.markOf(what)),
    recall: (_name, sql) => connection.readRows(sql),
  };
  const hour = timeBucketsEndingAt(Date.now());
  const count = async () => sumByBucket(await countEndedPerMinute(source, hour), hour).slice(-2);
  expect(await count()).toEqual([12_000, 10_000]);

  await change(index, "new", MINUTE_START_MS - 1);
  await change(index, "new", MINUTE_START_MS + 49_000);
  read.mockClear();
  expect(await count()).toEqual([12_001, 10_001]);
  expect(read).toHaveBeenCalledTimes(2);

  await change(index, "removed", MINUTE_START_MS - 1);
  expect(await count()).toEqual([12_000, 10_001]);
});

test("an idle index keeps a third of its budget", async () => {
  const index = await openIndex();
  const trim = vi.spyOn(engine, "trim");

  vi.advanceTimersByTime(30_000);
  await index.refresh();

  expect(trim).toHaveBeenLastCalledWith(32 * MIB);
});

test("no table keeps anything of removed invocations after a checkpoint", async () => {
  const connect = vi.spyOn(engine, "connect");
  const index = await openIndex();
  // Only the index's own connection sees its temporary tables.
  const own: EngineConnection = await connect.mock.results[0]?.value;
  await change(index, "new", MINUTE_START_MS);
  await change(index, "removed", MINUTE_START_MS);

  vi.advanceTimersByTime(30_000);
  await index.refresh();

  const filled = await own.read(`SELECT table_name FROM duckdb_tables()
    WHERE database_name <> 'memory' AND estimated_size > 0`);
  expect(filled.flat()).toEqual(["format"]);
});

test("the index reads a partition of another node that is larger than may wait", async () => {
  const row = endedAt(MINUTE_START_MS, new Uint8Array(4_000));
  const rows = Array.from({ length: 18_000 }, (_, n) => {
    return { id: Buffer.from(`${n}`.padStart(24)), row, status: row };
  });
  const feed = new SqlIndexFeed({
    engine: {},
    notes: {},
    partitionIds: [0],
    processor: () => undefined,
    flush: async () => undefined,
    tables: () => ({ storedInvocations: () => rows, firstEntries: () => [] }),
  } as never);
  vi.spyOn(feed, "catchUp").mockResolvedValue(true);
  const portions = vi.spyOn(feed, "sendNextRows");
  const warn = vi.fn();
  const link = new SqlIndexLink({ feed, logger: { warn } as never, post: (m) => index.accept(m) });
  const index: SqlIndex = new SqlIndex({
    engine: async () => engine,
    paths: sqlIndexPaths(folder),
    tableContext: { serverVersion: "1" },
    bytesMax: 96 * MIB,
    isQuerying: () => false,
    keepsPayloads: false,
    onMemoryFull: () => undefined,
    send: (message) => link.accept(message),
  });
  onTestFinished(() => link.close());

  await index.refresh();

  expect(warn).not.toHaveBeenCalled();
  expect(await connection.read(`SELECT count(*) FROM ${SQL_INDEX_TABLE}`)).toEqual([[18_000n]]);
  // The rows have about 72 MB, and a portion has at least 8 MiB.
  expect(portions.mock.calls.length).toBeOneOf([7, 8, 9]);
});
