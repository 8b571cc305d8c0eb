// What `make test` and `.ci/run` choose, count and print.
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { skipWhen } from "#fixtures/skip";
import { ROOT, runProgram, VITEST } from "./run-program.ts";

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-summary-"));
});

afterEach(() => rmSync(folder, { recursive: true }));

describe("a run of vitest", () => {
  function runTests(text: string, ...options: readonly string[]) {
    const config = `import { SummaryReporter } from "${ROOT}/test/summary-reporter.ts";
      export default { test: { globals: true, reporters: [new SummaryReporter()] } };`;
    writeFileSync(join(folder, "vitest.config.mjs"), config);
    writeFileSync(join(folder, "a.test.js"), `test("runs", () => {});\n${text}`);
    return runProgram([...VITEST, "--root", folder, "--configLoader", "native", ...options]);
  }

  test("prints the reasons for skipped tests with their counts", async () => {
    const options = JSON.stringify(skipWhen(true, "no tool"));

    const { code, lines } = await runTests(`
      test("a", ({ skip }) => skip("no network"));
      test("b", ${options}, () => {});
      describe("c", ${options}, () => test.each([1, 2])("%i", () => {}));`);

    const reasons = ["SKIPPED 1: no network", "SKIPPED 3: no tool"];
    expect([code, lines]).toEqual([0, [...reasons, "1 passed, 0 failed, 4 skipped"]]);
  });

  test("fails for each test that is skipped without a reason", async () => {
    const { code, lines } = await runTests(`
      test("a", ({ skip }) => skip());
      test.skipIf(true)("b", () => {});
      test.todo("c");
      describe.runIf(false)("d", () => test("e", () => {}));`);

    expect([code, lines.at(-1)]).toEqual([1, "1 passed, 4 failed, 0 skipped"]);
    expect(lines[0]).toContain("FAILED a.test.js > a: It is skipped without a reason");
  });

  test.each([
    ["runs", 0, "1 passed, 0 failed, 0 skipped"],
    ["no such name", 1, "0 passed, 1 failed, 0 skipped"],
  ])("with -t %j ends with %i", async (name, ...expected) => {
    const { code, lines } = await runTests('test("other", () => {});', "-t", name);

    expect([code, lines.at(-1)]).toEqual(expected);
  });
});

describe("make test", () => {
  const FILE = "test/unit/cluster/base/long-timer.test.ts";
  const makeTest = (paths: string) => runProgram(["make", "test", `ARGS=${paths}`]);

  test("runs just the files that it is given, also of different kinds", async () => {
    const files = [FILE, "test/tidy/python-version.test.ts"];

    const { code, output } = await makeTest(`${files.join(" ")} --reporter=tap-flat`);

    expect([code, new Set(output.match(/\S+\.test\.ts/g))]).toEqual([0, new Set(files)]);
  });

  test("refuses a path that matches nothing, also beside one that does", async () => {
    const { code, lines } = await makeTest(`${FILE} test/unit/nothing`);

    expect([code, lines[0]]).toEqual([2, 'No test file matches "test/unit/nothing"']);
  });
});

describe(".ci/run", skipWhen(process.platform !== "linux", ".ci/run needs Linux"), () => {
  /** Runs a copy of the script, with a Makefile whose other targets have nothing to count. */
  function runScript(recipe: string) {
    cpSync(join(ROOT, ".ci", "run"), join(folder, ".ci", "run"));
    const quiet = '%:\n\t@echo "0 passed, 0 failed"\n';
    writeFileSync(join(folder, "Makefile"), `test production-day:\n\t@${recipe}\n${quiet}`);
    return runProgram(["bash", join(folder, ".ci", "run")]);
  }

  test("adds up the counts and the reasons of all targets", async () => {
    const recipe = "echo 'SKIPPED 2: no tool: none'; echo '5 passed, 0 failed, 2 skipped'";

    const { code, lines } = await runScript(recipe);

    const sum = "10 passed, 0 failed, 4 skipped";
    expect([code, lines.at(-3), lines.at(-1)]).toEqual([0, "SKIPPED 4: no tool: none", sum]);
  });

  test.each([
    ["echo '5 passed, 0 failed, 1 skipped'", "10 passed, 2 failed, 2 skipped"],
    ["echo '5 passed, 0 failed'; exit 1", "10 passed, 2 failed, 0 skipped"],
    ["exit 1", "0 passed, 2 failed, 0 skipped"],
  ])("fails, and names the target, after: %s", async (recipe, sum) => {
    const { code, lines, output } = await runScript(recipe);

    expect([code, lines.at(-1)]).toEqual([1, sum]);
    expect(output).toContain("FAILED make production-day");
  });
});
