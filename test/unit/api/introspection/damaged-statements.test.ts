// Statements that were cut, shuffled and repeated: each is answered, or refused with words.
import { expect, test } from "vitest";
import { prepareStatement } from "#api/introspection/queries/statement";
import { QueryError } from "#api/introspection/query-error";
import { readExpressions } from "../../../compat/sql/expressions.ts";
import { readQueries } from "../../../compat/sql/queries.ts";

const STATEMENTS = [...readExpressions(), ...readQueries()];
const ROUNDS = 5_000;

/** The same numbers with every run. */
function* numbers(): Generator<number, never> {
  for (let state = 42; ;) {
    state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fffffff;
    yield state >>> 8;
  }
}

/** What is wrong with how a statement is refused; undefined if nothing is. */
function problemOf(sql: string): string | undefined {
  try {
    prepareStatement(sql, 0);
    return undefined;
  } catch (error) {
    if (error instanceof QueryError && error.message.length > 20) return undefined;
    return `${sql.slice(0, 200)}: ${error}`;
  }
}

test("damaged statements are refused with words", () => {
  const random = numbers();
  const below = (bound: number): number => random.next().value % bound;
  const problems = new Set<string>();
  for (let round = 0; round < ROUNDS; round++) {
    const parts = (STATEMENTS[below(STATEMENTS.length)] ?? "").split(/\b/);
    const others = (STATEMENTS[below(STATEMENTS.length)] ?? "").split(/\b/);
    const part = others[below(others.length)] ?? "";
    parts.splice(below(parts.length), below(3), ...(below(2) === 0 ? [part] : []));
    const problem = problemOf(parts.join(""));
    if (problem !== undefined) problems.add(problem);
  }

  expect([...problems]).toEqual([]);
});

test.each([
  ["parentheses", `SELECT ${"(".repeat(100_000)}`],
  ["sums", `SELECT ${"1+".repeat(50_000)}1`],
  ["signs", `SELECT ${"- ".repeat(50_000)}1`],
  ["negations", `SELECT ${"NOT ".repeat(50_000)}true`],
  ["conditions", `SELECT 1 WHERE ${"1=1 AND ".repeat(50_000)}true`],
  ["alternatives", `SELECT ${"CASE WHEN true THEN ".repeat(10_000)}1`],
  ["unions", `${"SELECT 1 UNION ALL ".repeat(5_000)}SELECT 1`],
  ["conversions", `SELECT 1${"::int".repeat(50_000)}`],
  ["lists", `SELECT ${"[".repeat(50_000)}`],
  ["ids", `SELECT 1 WHERE 'a' IN (${"'a',".repeat(50_000)}'a')`],
  ["joins", `SELECT * FROM state ${"CROSS JOIN state ".repeat(5_000)}`],
])("so are endless %s", (_what, sql) => {
  expect(problemOf(sql)).toBeUndefined();
});
