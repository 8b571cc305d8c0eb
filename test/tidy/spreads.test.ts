// A literal that is spread into a literal only hides lines from the formatter, and unknown
// properties from the compiler. Write its members plainly.
import { expect, test } from "vitest";
import { readSources } from "./source-files.ts";

test("cluster/ and src/ spread no bare literal", () => {
  const found = readSources("cluster", "src").flatMap(({ path, code }) =>
    linesWithSpreadLiteral(code).map((line) => `${path}:${line}: write the members plainly`),
  );

  expect(found).toEqual([]);
});

test.each<[string, number[]]>([
  ["x = { ...{ a, b }, c }", [1]],
  ["x = {\n...{\na: { b },\n}\n}", [2]],
  ["x = [...[a[0], b]]", [1]],
  ["x = [...([a] as const), b]", [1]],
  ["x = [...[a[0], b].map(f), c]", []],
  ["x = { ...(a && { a }), ...b }", []],
  ["function f(...[a, b]: Pair) {}", []],
])("%j spreads a bare literal in the lines %j", (code, lines) => {
  expect(linesWithSpreadLiteral(code)).toEqual(lines);
});

function linesWithSpreadLiteral(code: string): number[] {
  return [...code.matchAll(/\.\.\.\(?[[{]/g)]
    .filter(({ index }) => /^(?: as const\))?\s*[,\]}]/.test(textAfterBrackets(code.slice(index))))
    .map(({ index }) => code.slice(0, index).split("\n").length);
}

function textAfterBrackets(code: string): string {
  let depth = 0;
  for (const match of code.matchAll(/[[\]{}]/g)) {
    depth += "[{".includes(match[0]) ? 1 : -1;
    if (depth === 0) return code.slice(match.index + 1);
  }
  return "";
}
