import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { findDefects, withSwitches } from "../../mutants/defects.ts";

test.for([
  ["return a < b;", ["a <= b"]],
  ["return a === b;", ["a !== b"]],
  ["return !a;", ["!!a"]],
  ["return a && b;", ["a || b", "a", "b"]],
  ["return (a + b) * 2;", ["(a + b) / 2", "a - b"]],
  ["return Math.min(a, min);", ["Math.max(a, min)"]],
  ["if (a === b) return;", ["!(a === b)", "false"]],
  ["return a ? 1 : 2;", ["!a"]],
  ["a.clear();", [undefined]],
  ["this.logSink?.warn({ left: a - b });", []],
  ["assert(a < b);", []],
  ["throw new RangeError(String(a + 1));", []],
  ['return "over " + a + b;', []],
  [`return \`over \${a + 1}\`;`, []],
  ["type A = B extends C ? -1 : 1;", []],
] as const)("the defects of %j are %j", ([code, replacements]) => {
  const defects = findDefects("a.ts", `const SIZE = 4 * 1024; function f() { ${code} }`);

  expect(defects.map(({ replacement }) => replacement)).toEqual(replacements);
});

test("equal lines have different ids, and keep them when they move", () => {
  const source = "function f() {\na();\na();\n}";
  const [first, second] = findDefects("a.ts", source);

  const moved = findDefects("a.ts", `// é😀\n${source}`);

  expect(first?.id).not.toBe(second?.id);
  expect(moved).toMatchObject([
    { id: first?.id, line: 3 },
    { id: second?.id, line: 4 },
  ]);
});

test("each switch plants its own defect alone, also within another", () => {
  const source = "((a) => { if (a + 1 > 3) a = 0; else a = a * 4; return a; })(2)";
  const code = withSwitches(source, findDefects("a.ts", source), 10);

  const results = [-1, 10, 11, 12, 13, 14, 15].map((planted) =>
    runInNewContext(code, { $isPlanted: (index: number) => index === planted }),
  );

  expect(results).toEqual([8, 0, 0, 8, 8, 2, 0.5]);
});
