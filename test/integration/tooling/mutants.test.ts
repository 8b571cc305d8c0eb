// `make mutants`, run on a small repository.
import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import process from "node:process";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ROOT } from "./run-program.ts";

const CONFIG = `export default { test: { projects: [{ test: {
  include: ["test/unit/*.test.ts"], globals: true, isolate: false, testTimeout: 500_000,
  experimental: { viteModuleRunner: false, nodeLoader: false },
} }] } };`;

let folder: string;

const git = (...words: string[]) => execFileSync("git", words, { cwd: folder, encoding: "utf8" });

function append(file: string, text: string): void {
  mkdirSync(dirname(join(folder, file)), { recursive: true });
  appendFileSync(join(folder, file), `${text}\n`);
}

function addTest(name: string, body: string): void {
  const text = `import * as code from "../../src/code.ts"; test("holds", async () => { ${body} });`;
  append(`test/unit/${name}.test.ts`, text);
}

function mutants(...words: string[]) {
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [join(ROOT, "test/mutants/run.ts"), "--base", "HEAD", ...words],
    { cwd: folder, encoding: "utf8", env: { PATH: process.env["PATH"] } },
  );
  const output = (stdout + stderr).replace(/\b[\da-f]{10} /g, "").trim();
  return { status, output, summary: output.split("\n\n").at(-1)?.split("\n") };
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-mutants-"));
  append("package.json", '{ "type": "module" }');
  append(".gitignore", ".stet\nnode_modules");
  append("test/vitest.config.ts", CONFIG);
  append("src/code.ts", "export const old = (a: number) => a - 1;");
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  git("init", "--quiet");
  git("add", ".");
  const settings = ["user.name=Test", "user.email=test@example.com", "commit.gpgSign=false"];
  git(...settings.flatMap((each) => ["-c", each]), "commit", "--quiet", "--message=Start");
  append("src/code.ts", "export const isAdult = (age: number) => age >= 18;");
});

afterEach(() => rmSync(folder, { recursive: true }));

test("missed defects of new lines are listed until a test finds them", () => {
  append("src/code.ts", "export const next = (a: number) => a + 1;");
  append("cluster/new.ts", "export const twice = (a: number) => a * 2;");
  addTest("a", "expect([code.isAdult(30), code.next(1)]).toEqual([true, 2]);");
  const changes = git("diff");

  const first = mutants();
  addTest("b", "expect(code.isAdult(18)).toBe(true);");
  const second = mutants("--survivors", "--only", "src", "--tests", "test/unit/b.test.ts");

  expect(first).toMatchObject({
    status: 1,
    summary: [
      "SURVIVED src/code.ts:2  age >= 18  ->  age > 18",
      "UNCOVERED cluster/new.ts:1  a * 2  ->  a / 2",
      "1 passed, 2 failed, 0 skipped",
    ],
  });
  expect(second).toMatchObject({ status: 0, summary: ["1 passed, 0 failed, 0 skipped"] });
  expect(git("diff")).toBe(changes);
});

test("a test that always fails finds no defect", () => {
  addTest("a", "expect(code.isAdult(30)).toBe(false);");

  const { output } = mutants();

  expect(output).toMatch(/\nFAILED without a defect: test\/unit\/a.test.ts.*\n0 passed, 2 failed/);
});

test("a rejection that no test handles finds a defect", () => {
  const reject = 'if (!code.isAdult(18)) Promise.reject(new Error("lost"));';
  addTest("a", `${reject} await new Promise(setImmediate);`);

  const { output } = mutants();

  expect(output).toContain("by test/unit/a.test.ts: lost\n\n1 passed, 0 failed");
});

test("each test file is measured on its own, and again only after a change", () => {
  for (const name of ["a", "b"]) addTest(name, "code.isAdult(1);");
  addTest("c", "code.old(1);");
  const measure = () => mutants("--measure", "test").output.match(/\w.test.ts reaches \d/g);

  const first = measure();
  append("test/unit/c.test.ts", "code.isAdult(1);");

  expect([first, measure()]).toEqual([
    ["a.test.ts reaches 1", "b.test.ts reaches 1", "c.test.ts reaches 0"],
    ["c.test.ts reaches 1"],
  ]);
});

test.for([
  ["--base=nowhere", "--base needs a revision"],
  ["--only=src/none.ts", 'There is no file or folder "src/none.ts"'],
  ["--only=src/code.ts:1", "added since HEAD have no defect"],
  ["--survivors", "added since HEAD have no survivor"],
  ["--retry=abc", 'no defect "abc"'],
  ["--tests=src", '"src" has no unit, simulation or integration test'],
] as const)("%s is refused", ([flag, message]) => {
  expect(mutants(flag)).toMatchObject({ status: 2, output: expect.stringContaining(message) });
});
