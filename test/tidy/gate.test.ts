// The gate takes its rows from the Makefile, so its lists have to follow that file.
import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { CONTAINS, LANES, LEFT_OUT, planRows, readChecks } from "../release/plan.ts";
import { ROOT } from "./source-files.ts";

const MAKEFILE = readFileSync(join(ROOT, "Makefile"), "utf8");
const namesIn = (makefile: string) => planRows(makefile, "abcdef0").map(({ name }) => name);

test("the lists of the gate name only targets that exist", () => {
  const named = [...Object.keys({ ...LEFT_OUT, ...LANES }), ...Object.entries(CONTAINS).flat(2)];

  expect(named.filter((name) => !readChecks(MAKEFILE).includes(name))).toEqual([]);
});

test("CI runs the targets that the gate leaves to it", () => {
  const script = readFileSync(join(ROOT, ".ci/run"), "utf8");
  const run = [...script.matchAll(/^[^#\n]*\brun ([a-z-]+)/gm)].map(([, target]) => target);

  expect(CONTAINS["verify"]?.filter((target) => !run.includes(target))).toEqual([]);
});

test.each([
  ["fresh: setup test/fresh/run.ts ## a script", ["fresh"]],
  ["fresh: crash\n\t@true", ["fresh"]],
  ["e2e.web: crash\n\n# A comment.\n\t@true", ["e2e.web"]],
  ["one two:\n\t@true", ["one", "two"]],
  ["group: crash \\\n  limits ## only others", []],
])("the rule %j at the end of the Makefile adds the rows %j", (rule, added) => {
  expect(namesIn(`${MAKEFILE}\n${rule}\n`)).toEqual([...namesIn(MAKEFILE), ...added]);
});

test("make alone fits on two screens of 24 lines and 100 columns", () => {
  const lines = execFileSync("make", ["--silent"], { cwd: ROOT, encoding: "utf8" }).split("\n");

  expect(lines.length).toBeLessThanOrEqual(48);
  expect(lines.filter(({ length }) => length > 100)).toEqual([]);
});

test("each released version has a date, and the gate upgrades from the last one", () => {
  const changelog = readFileSync(join(ROOT, "CHANGELOG.md"), "utf8");
  const openings = [...changelog.matchAll(/^## .*\n+(.*)/gm)].map(([, line = ""]) => line);
  const released = openings.slice(openings[0] === "Not released yet." ? 1 : 0);
  const upgrade = planRows(MAKEFILE, "abcdef0").find(({ name }) => name === "upgrade");

  expect(released.filter((line) => !/^Released on \d{4}-\d\d-\d\d\b/.test(line))).toEqual([]);
  expect(upgrade?.variables).toEqual([`FROM=${/as revision (\w+)/.exec(changelog)?.[1]}`]);
});

test("the manual names the packages of this version", () => {
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const pages = globSync(["docs/*.md", "docs/{reference,examples/*}/*.md"], { cwd: ROOT });
  const stale = pages.flatMap((page) => {
    const text = readFileSync(join(ROOT, page), "utf8");
    const names = [...text.matchAll(/(?:stet|library)[-_]v?(\d+\.\d+\.\d+)/g)];
    return names.filter(([, named]) => named !== version).map(([name]) => `${page}: ${name}`);
  });

  expect(stale).toEqual([]);
});
