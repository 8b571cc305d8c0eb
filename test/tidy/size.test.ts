// Ceilings for files and lines. Functions have theirs in the linter (70 lines).
import { expect, test } from "vitest";
import { findSizeProblems, type SizeBound } from "#fixtures/size-bounds";
import { readSources } from "./source-files.ts";

/** Split a longer file by its jobs. If it has only one, name it here instead of squeezing it. */
const LINES: SizeBound = {
  max: 600,
  unit: "lines",
  exceptions: {
    "cluster/multiraft/replica.ts": {
      max: 650,
      reason: "Raft's safety rests on the order of append, send and apply, which one class shows.",
    },
    "src/runtime/partition/partition-host.ts": {
      max: 650,
      reason: "It is the one entry to partitions, and mostly connects parts or delegates to them.",
    },
    "test/unit/core/records/command-codec.test.ts": {
      max: 650,
      reason: "It is one generator of log records, with a case for each command and message.",
    },
  },
};
const COLUMNS_MAX = 100;

const files = readSources("cluster", "src", "test");

test(`no file is longer than ${LINES.max} lines, but for the named exceptions`, () => {
  const sizes = new Map(files.map(({ path, text }) => [path, text.trimEnd().split("\n").length]));

  expect(findSizeProblems(sizes, LINES)).toEqual([]);
});

test.each<[Record<string, number>, string, string[]]>([
  [{ plain: 10, named: 11 }, "One job.", []],
  [{ plain: 11, named: 20 }, "One job.", ["plain has 11 lines, more than 10"]],
  [{ named: 21 }, "One job.", ["named has 21 lines, more than 20"]],
  [{ named: 10 }, "One job.", ["named needs no exception: remove it"]],
  [{}, "One job.", ["named needs no exception: remove it"]],
  [{ named: 11 }, " ", ["named needs a reason for its exception"]],
])("the sizes %j and the reason %j have the problems %j", (sizes, reason, problems) => {
  const bound = { max: 10, unit: "lines", exceptions: { named: { max: 20, reason } } };

  expect(findSizeProblems(new Map(Object.entries(sizes)), bound)).toEqual(problems);
});

test(`no line is longer than ${COLUMNS_MAX} columns, test data aside`, () => {
  const long = files.flatMap(({ path, text, code }) => {
    const codeLines = code.split("\n");
    return text.split("\n").flatMap((line, index) => {
      const isTestData = path.startsWith("test/") && isOneLongText(codeLines[index] ?? "");
      return line.length <= COLUMNS_MAX || isTestData ? [] : [`${path}:${index + 1}`];
    });
  });

  expect(long).toEqual([]);
});

/** An expected answer or a name that reads worse in pieces. */
function isOneLongText(codeLine: string): boolean {
  return /["'`] {30,}["'`]/.test(codeLine);
}
