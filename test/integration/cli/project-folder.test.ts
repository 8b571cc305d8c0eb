// What the built command does with the files of the folder in which it runs.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { outputOf, runBuilt } from "#fixtures/run-built";
import { VERSION } from "#platform/version";

const BUILT = join(import.meta.dirname, "../../../.build/library");

let cwd: string;

beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), "stet-project-"));
});

afterEach(() => rmSync(cwd, { recursive: true }));

test.each([
  ["typescript", `stet-library-${VERSION}.tgz`],
  ["python", `stet_library-${VERSION}-py3-none-any.whl`],
])("stet add finds the built library in a new project in %s", async (language, name) => {
  await outputOf(["new", ".", "--language", language, "--no-install"], { cwd });

  const result = JSON.parse(await outputOf(["add", "--no-install", "--json"], { cwd }));

  expect(result).toMatchObject({ language, changed: [] });
  expect(readFileSync(join(cwd, result.file)).equals(readFileSync(join(BUILT, name)))).toBe(true);
});

test("stet add refuses an empty folder with the exit code 2", async () => {
  const { exitCode, stderr } = await runBuilt(["add", "--json"], { cwd });

  expect([exitCode, JSON.parse(stderr).error.code]).toEqual([2, "USAGE"]);
});

test("a command reads a .env whose lines end with CR", async () => {
  writeFileSync(join(cwd, ".env"), "A=1\rRESTATE_ENVIRONMENT=from-the-file\r");
  // Neither environment has an address, so the command connects to nothing.
  writeFileSync(join(cwd, "environment"), "other");

  const { stderr } = await runBuilt(["whoami"], { cwd, env: { RESTATE_CLI_CONFIG_HOME: cwd } });

  expect(stderr).toContain("from-the-file");
});
