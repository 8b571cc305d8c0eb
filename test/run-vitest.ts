// The Makefile starts vitest through this file, which checks the paths and builds what they need.
import { spawnSync } from "node:child_process";
import { globSync, statSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import process from "node:process";
import { parseCLI } from "vitest/node";
import { explainUsage, UsageError } from "#fixtures/usage-error";

const HELP = `Usage: make test ARGS="[PATH...] [options of vitest]"

Runs the test files whose path contains a PATH, of any kind, and builds and installs what they need
first. Without a PATH, it runs the unit tests. Other targets choose among their own files alone.

Options:
  -t PATTERN   only the tests whose name matches
  --help       print this text; "npx vitest --help" lists the other options

Exit code: 0 when all pass, 1 when a test fails or none is chosen, 2 when a PATH matches no file.
`;
const ROOT = resolve(import.meta.dirname, "..");
const VITEST = [join(ROOT, "node_modules/vitest/vitest.mjs"), "run"];
/** The targets of make that the files of each folder need. */
const NEEDS = {
  "test/integration/": ["build"],
  "test/integration/upgrade/": ["python-tools"],
  "test/compat/": ["build"],
  "test/compat/import/": ["oracle"],
  "test/compat/kafka/": ["oracle"],
  "test/compat/stores/": ["emulators"],
};

/** Ends a folder with a slash. Vitest would also choose the neighbours whose names begin alike. */
function exactly(path: string): string {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return path;
  return `${relative(ROOT, path)}${found.isDirectory() ? "/" : ""}`;
}

function filesOf(path: string): string[] {
  const all = globSync("test/**/*.test.ts", { exclude: (name) => name.endsWith("node_modules") });
  const files = all.filter((file) => file.includes(path.replace(/:\d+$/, "")));
  if (files.length === 0) throw new UsageError(`No test file matches "${path}"`);
  return files;
}

function make(files: readonly string[]): number {
  const targets = Object.entries(NEEDS)
    .filter(([folder]) => files.some((file) => file.startsWith(folder)))
    .flatMap(([, needed]) => needed);
  if (targets.length === 0) return 0;
  return spawnSync("make", ["--silent", ...targets], { stdio: "inherit" }).status ?? 1;
}

async function main(): Promise<number> {
  const given = process.argv.slice(2);
  if (given.includes("--help")) {
    process.stdout.write(HELP);
    return 0;
  }
  // Some tests run make themselves, which must not inherit the arguments of this run.
  for (const name of ["ARGS", "MAKEFLAGS", "MAKELEVEL"]) delete process.env[name];
  const { filter: paths, options } = parseCLI(["vitest", "run", ...given]);
  const files = paths.map(exactly).flatMap(filesOf);
  const words = given.map((word) => (paths.includes(word) ? exactly(word) : word));
  // A target that names a project has its prerequisites in the Makefile.
  if (options.project === undefined) {
    const code = make(files);
    if (code !== 0) return code;
    if (paths.length === 0) words.push("--project", "unit");
  }
  const command = [process.execPath, ...VITEST, "--config", "test/vitest.config.ts", ...words];
  return process.execve?.(process.execPath, command) ?? 1;
}

process.exit(await explainUsage(main));
