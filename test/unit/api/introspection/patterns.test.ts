// Patterns find the same in the engine as here, and none makes it try every way to place its parts.
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { EngineConnection } from "#api/introspection/engine/engine-connection";
import { QueryEngine, quoteSqlString } from "#api/introspection/engine/query-engine";
import { invocationFilterSql } from "#api/introspection/lists/conditions";
import { matchesPatternSql } from "#api/introspection/pattern-sql";
import { prepareStatement } from "#api/introspection/queries/statement";
import { restrictionsSql } from "#api/introspection/restrictions-sql";
import { matchesWildcard } from "#base/fits-pattern";
import { parseFilter } from "#core/filter-words/index";
import { createPeerClassifier } from "#security/tls/trust";

let engine: QueryEngine;
let connection: EngineConnection;

beforeAll(async () => {
  const settings = { memoryBytesMax: 2 ** 28, spillFolder: undefined, databasePaths: [] };
  engine = await QueryEngine.open(settings);
  connection = await engine.connect();
});

afterAll(() => {
  connection.close();
  engine.close();
});

const textOf = (...characters: readonly string[]) =>
  fc.string({ unit: fc.constantFrom(...characters), maxLength: 6 });
const ODD = ["a", "a", "a", "B", "_", "%", "\\", ".", "\n", "'", "é", "😀"];

test("a pattern with stars fits the same texts as it does in a token", async () => {
  const pairs = await fc.sample(
    fc.tuple(textOf("a", "a", "*", "*", "\0", ...ODD), textOf(...ODD)),
    { numRuns: 150 },
  );
  const cases = pairs.flatMap(([pattern, text]) =>
    [text, pattern.replaceAll("*", text), pattern.replaceAll("*", "")].map((each) => ({
      pattern,
      each,
    })),
  );

  const conditions = cases.map(({ pattern, each }) =>
    matchesPatternSql(quoteSqlString(each), pattern.split("*")),
  );
  const [found = []] = await connection.read(`SELECT ${conditions.join(", ")}`);

  expect(
    cases.filter(({ pattern, each }, at) => matchesWildcard(pattern, each) !== found[at]),
  ).toEqual([]);
});

test.each(["LIKE", "NOT ILIKE"])("%s finds what the engine's own does", async (operator) => {
  const part = textOf("a", "b", "B", "_", "\\%", "\\\\", "\\a", ".", "\n", "É");
  const samples = await fc.sample(fc.tuple(part, part, textOf(...ODD)), { numRuns: 100 });
  const cases = samples.map(([one, other, text]) => {
    const pattern = `%${one}%${other}_`;
    const fitting = `${text}${one}${text}${other}${text}`.replace(/\\(.)/g, "$1");
    return `${quoteSqlString(fitting.toLowerCase())} ${operator} ${quoteSqlString(pattern)}`;
  });

  const { sql } = prepareStatement(`SELECT ${cases.map((each, at) => `${each} AS c${at}`)}`, 0);

  const own = await connection.read(`SELECT ${cases.map((each) => `${each} ESCAPE '\\'`)}`);
  expect(await connection.read(sql)).toEqual(own);
});

// Each of these would take years if the parts were placed in every way.
const TEXT = `order_id ${"e".repeat(300)}`;
const STARS = `${"*e".repeat(20)}*order_id*`;

function conditionOf(words: string): string {
  const filter = parseFilter(words);
  return filter.ok ? invocationFilterSql(filter.terms) : "";
}

test.each([
  ["an error", conditionOf(`error:${STARS}`)],
  ["a key", conditionOf(`key:${STARS}`)],
  ["a text anywhere", conditionOf(`contains:${STARS}`)],
  ["the limits of a token", restrictionsSql({ keys: [STARS] })],
])("many stars are matched at once in %s", async (_what, condition) => {
  const text = quoteSqlString(TEXT);
  const row = `SELECT ${text} AS error, ${text} AS target_service_key, ${text} AS id`;

  expect(await connection.read(`SELECT ${condition} FROM (${row})`)).toEqual([[false]]);
});

test.each(["LIKE", "ILIKE"])("and in %s", async (operator) => {
  const { sql } = prepareStatement(
    `SELECT '${TEXT}' ${operator} '${STARS.replaceAll("*", "%")}'`,
    0,
  );

  expect(await connection.read(sql)).toEqual([[false]]);
});

test("and in the names of certificates", () => {
  const trustOf = createPeerClassifier({ nodes: [STARS], tools: ["ORDER_*"] });

  expect(trustOf({ subject: { CN: TEXT } } as never)).toBe("tool");
});
