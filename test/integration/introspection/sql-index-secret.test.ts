// Where contents are encrypted, no text of an error is written to the disk for queries.
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DuckDBInstance } from "@duckdb/node-api";
import { afterAll, beforeAll, expect, test } from "vitest";
import { decodeJson } from "#base/json-bytes";
import { idIn } from "#fixtures/partition-cluster";
import { IndexedCluster, idsFound } from "./indexed-cluster.ts";
import { rowsOf } from "./introspection-harness.ts";

const FAILED = `SELECT DISTINCT completion_failure AS text FROM sys_invocation
  WHERE completion_result = 'failure'`;

let folder: string;
let life: IndexedCluster;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "secret-"));
  life = await IndexedCluster.start();
});

afterAll(async () => {
  await life.close();
  rmSync(folder, { recursive: true, force: true });
});

async function textsWith(memoryRowsMax: number, place: string): Promise<readonly string[]> {
  const introspection = life.open(1, true, place, { memoryRowsMax });
  // A copy that has turned out to be too large is begun again.
  const rows = await rowsOf(introspection, FAILED).catch(() => rowsOf(introspection, FAILED));
  return rows.map(({ text }) => String(text).replace(/^\[\d+\] /, ""));
}

/** One for each row of payloads, in all files that a folder has. */
async function inputsIn(place: string): Promise<readonly unknown[]> {
  const names = readdirSync(place).filter((name) => name.endsWith(".db"));
  expect(names).toHaveLength(1);
  const database = await DuckDBInstance.create(join(place, ...names));
  const rows = await (await database.connect()).runAndReadAll("SELECT input FROM payload");
  database.closeSync();
  return rows.getRows().flat();
}

test("the copy of all invocations is in memory, with the errors", async () => {
  const place = join(folder, "memory");
  expect(await textsWith(1_000_000, place)).toContain("killed");
  expect(readdirSync(place)).toEqual([]);
});

test("no copy has inputs or results, which may be older than the keys", async () => {
  await life.send(idIn(0, "plain"), "hold", "in plain text");
  const open = life.open(1, true, join(folder, "open"));
  expect(await idsFound(open, "contains:plain")).toEqual([idIn(0, "plain")]);
  await open.close();

  const place = join(folder, "no payloads");
  const secret = life.open(1, true, place, { memoryRowsMax: 10 });
  expect(await idsFound(secret, "contains:plain")).toEqual([]);
  await secret.close();
  expect(await inputsIn(place)).toEqual([]);
});

test("a node whose search is turned off drops the texts that it had, and says why", async () => {
  const place = join(folder, "turned off");
  await life.send(idIn(0, "private"), "hold", "passport 77");
  const before = life.open(1, true, place);
  expect(await idsFound(before, "contains:passport")).toEqual([idIn(0, "private")]);
  await before.close();
  expect(await inputsIn(place)).toContain("passport 77");

  const after = life.open(1, true, place, { searchesPayloads: false });
  expect(await idsFound(after, "contains:passport")).toEqual([]);
  await expect(idsFound(after, "input:passport")).rejects.toThrow("admin.disable-payload-search");
  const terms = [{ field: "contains", values: [{ parts: ["passport"] }], isNot: false }] as const;
  const page = { sort: "newest", limit: 1, after: undefined } as const;
  expect(decodeJson(await after.ask({ kind: "list", terms, ...page }))).toMatchObject({
    searches_payloads: false,
    search_notice: expect.stringContaining("admin.disable-payload-search"),
  });
  await after.close();
  expect(await inputsIn(place)).toEqual([]);
});

test("words that need payloads are refused, as they would find or leave out nothing", async () => {
  await life.send(idIn(0, "spared"), "hold", "keep this one");
  const secret = life.open(1, true, join(folder, "negated"), { memoryRowsMax: 1_000_000 });

  for (const words of [
    "input:keep",
    "result:keep",
    "-input:keep",
    "-result:keep",
    "running -contains:keep",
  ]) {
    await expect(idsFound(secret, words)).rejects.toThrow("inputs and results are encrypted");
  }
  expect(await idsFound(secret, "running -keep")).toContain(idIn(0, "spared"));
});

test("a copy that is too large for that is a file without them", async () => {
  const place = join(folder, "file");
  const texts = await textsWith(10, place);
  expect(texts).toEqual(texts.map(() => "(encrypted: look at the invocation to read it)"));
  expect(existsSync(join(place, "invocations-1.db"))).toBe(true);
});
