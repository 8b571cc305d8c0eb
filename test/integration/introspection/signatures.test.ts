// The index of payloads rules out most blocks, and never one that has the text.
import { afterAll, beforeAll, expect, test } from "vitest";
import type { EngineConnection } from "#api/introspection/engine/engine-connection";
import { QueryEngine } from "#api/introspection/engine/query-engine";
import { PayloadSearch } from "#api/introspection/lists/payload-search";
import { PayloadTable } from "#api/introspection/sql-index/payload-table";
import { nonMatchingBlocksSql } from "#api/introspection/sql-index/signatures";
import { parseFilter } from "#core/filter-words/index";

const ROWS = 6_000;
const LETTERS = [..."abcdefghij0123456789äß東😀"];
const texts = new Map<number, string>();
let engine: QueryEngine;
let connection: EngineConnection;
let table: PayloadTable;
let seed = 1;

function below(limit: number): number {
  seed = (seed * 48_271) % 2_147_483_647;
  return seed % limit;
}

async function add(count: number): Promise<void> {
  const writer = await table.open();
  for (let left = count; left > 0; left--) {
    const word = Array.from({ length: 40 }, () => LETTERS[below(LETTERS.length)]).join("");
    const text = `${word} ${"filler ".repeat(100)}order-${7_000_000 + texts.size}`;
    writer.add(BigInt(texts.size), Buffer.from(text), undefined);
    texts.set(texts.size, text);
  }
  writer.close();
  table.publish();
}

/** The keys that each of the words finds. */
async function find(words: string): Promise<number[][]> {
  const filter = parseFilter(words);
  if (!filter.ok) throw new Error(filter.problem);
  const own = await engine.connect();
  const found = await new PayloadSearch(own).find(filter.terms, table.position);
  const keys: number[][] = [];
  for (const sql of found.values()) {
    keys.push((await own.read(`FROM (${sql}) ORDER BY 1`)).map(([key]) => Number(key)));
  }
  own.close();
  return keys;
}

const having = (...parts: string[]) =>
  [...texts].filter(([, text]) => parts.some((part) => text.includes(part))).map(([key]) => key);
const blocksWithout = async (text: string) =>
  (await connection.read(nonMatchingBlocksSql([[text]]) ?? "")).flat();

beforeAll(async () => {
  const settings = { memoryBytesMax: 2 ** 28, spillFolder: undefined, databasePaths: [] };
  engine = await QueryEngine.open(settings);
  connection = await engine.connect();
  await connection.run("ATTACH ':memory:' AS mirror");
  table = new PayloadTable(connection);
  await table.create();
  for (let batch = 0; batch < 4; batch++) await add(ROWS / 4);
});

afterAll(() => engine.close());

test("an order number rules out all full blocks but its own", async () => {
  expect(await blocksWithout("7002500")).toEqual([0, 1, 3, 4]);
  expect(await blocksWithout("filler")).toEqual([]);
});

test("any part of any payload finds what a scan finds", async () => {
  for (let round = 0; round < 80; round++) {
    const letters = [...(texts.get(below(ROWS)) ?? "")];
    const start = round % 8 === 0 ? 0 : below(30);
    const part = letters.slice(start, start + 3 + below(8)).join("");

    expect(await find(`input:${part}`), part).toEqual([having(part)]);
  }
});

test("alternatives, wildcards and several words find all that they mean", async () => {
  expect(await find("input:7000001,7004000,7005999")).toEqual([[1, 4_000, 5_999]]);
  expect(await find("input:7000001,4000")).toEqual([having("7000001", "4000")]);
  expect(await find("input:filler*-7003000")).toEqual([[3_000]]);
  // A word that many have is narrowed to the rows of the rare one.
  expect(await find("input:filler input:7002500")).toEqual([[2_500], [2_500]]);
  expect(await find("input:filler -input:7002500")).toEqual([having("filler"), [2_500]]);
});

test("after a restart, what was in the open block is still found", async () => {
  table = new PayloadTable(connection);
  await table.resume();
  await add(1_500);

  expect(await find("input:7005999,7006000,7007499")).toEqual([[5_999, 6_000, 7_499]]);
  expect(await find("input:7005999")).toEqual([[5_999]]);
  expect(await blocksWithout("nowhere")).toEqual([0, 1, 2, 3, 4, 6]);
});

test("a signature goes when little is left of its block, and the rest is still found", async () => {
  const dropped = [...texts.keys()].filter((key) => key < 2_500 && key !== 1_500);
  await table.drop(dropped.map(BigInt));
  await table.sweep();

  expect(await blocksWithout("nowhere")).toEqual([2, 3, 4, 6]);
  expect(await find("input:7001500,7001501")).toEqual([[1_500]]);
});

test("signatures go with payloads that are replaced", async () => {
  await table.removeUpTo(table.position.batch, "SELECT payload_key FROM mirror.payload");
  await table.sweep();

  expect(await blocksWithout("nowhere")).toEqual([]);
});
