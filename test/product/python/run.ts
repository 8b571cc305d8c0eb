// `make python`: checks the library for Python, the examples of its manual, and the templates.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { explainUsage, readFlags } from "#fixtures/usage-error";
import { ROOT } from "../../../deploy/packages/places.ts";
import { runCommand } from "../../../deploy/packages/run-command.ts";
import { readCodeBlocks } from "../examples/code-blocks.ts";

const HELP = `Usage: node test/product/python/run.ts [--test-types | --sdk FOLDER FILE...]

Runs ruff over all Python code, and mypy --strict over the library, the examples of its manual and
the Python templates. Then pytest runs the library's tests, and those of the projects that
"stet new" creates outside the checkout. "make python" installs the tools first.
With --test-types it only runs mypy over the library's tests. With --sdk it only runs these files
of them, with the SDK that is installed in FOLDER.

Exit code: 0 when everything holds, 1 otherwise, 2 on wrong usage.
`;
const HERE = import.meta.dirname;
const LIBRARY = join(ROOT, "src", "libraries", "python");
const BUILT = join(ROOT, ".build", "python");
const MANUAL = join(BUILT, "manual");
const TESTS = join(HERE, "tests");
/** The pages whose Python blocks make up a module each. */
const MODULES = {
  "clients.md": "reports.py",
  "fan-out.md": "imports.py",
  "library-python.md": "shop.py",
  "test-server.md": "test_shop.py",
};
/** The agent needs all that the greeter needs, so it is installed second, into the same place. */
const TEMPLATES = ["greeter", "agent"];
const PYTEST = ["-m", "pytest", "--quiet", "--tb=short", "-p", "no:cacheprovider"];

const counts = { passed: 0, failed: 0 };
const print = (line: string): void => void process.stdout.write(`${line}\n`);
const tool = (name: string): string => join(BUILT, "tools", "bin", name);
const sourcesOf = (template: string) => join(ROOT, "src", "cli", "templates", template, "python");

/** Counts a check as one, or as the tests of pytest's summary. */
async function check(name: string, run: () => Promise<string>): Promise<void> {
  const [hasSucceeded, output] = await run().then(
    (printed) => [true, printed] as const,
    (error: Error) => [false, error.message] as const,
  );
  const summary = output.trim().split("\n").at(-1) ?? "";
  const countOf = (word: string) => Number(new RegExp(`(\\d+) ${word}`).exec(summary)?.[1] ?? 0);
  // These tests have all that they need, so none has a reason to be skipped.
  const isOk = hasSucceeded && countOf("skipped") === 0;
  counts.passed += Math.max(countOf("passed"), isOk ? 1 : 0);
  counts.failed += Math.max(countOf("failed") + countOf("error"), isOk ? 0 : 1);
  print(isOk ? `ok  ${name}: ${summary}` : `${output}\nFAILED  ${name}: ${summary}`);
}

function writeManual(): void {
  mkdirSync(MANUAL, { recursive: true });
  const blocks = readCodeBlocks().filter(({ language }) => language === "python");
  for (const [page, file] of Object.entries(MODULES)) {
    const texts = blocks
      .filter((block) => block.page.endsWith(page))
      .map(({ text }) => text.trim());
    if (texts.length === 0) throw new Error(`${page} has no example in Python`);
    writeFileSync(join(MANUAL, file), `${texts.join("\n\n\n")}\n`);
  }
}

async function checkSources(): Promise<void> {
  const manualFiles = Object.values(MODULES).map((file) => join(MANUAL, file));
  // Ruff skips what git ignores, so the built examples of the manual need their own path.
  const ruff = ["--config", join(HERE, "ruff.toml"), "--no-cache", ROOT, ...manualFiles];
  await check("ruff check", () => runCommand(tool("ruff"), ["check", ...ruff]));
  await check("ruff format", () => runCommand(tool("ruff"), ["format", "--check", ...ruff]));
  // Both templates have a module `app`, so they need a run each. The second uses the first's cache.
  await checkTypes("the library and the agent", join(LIBRARY, "stet"), MANUAL, sourcesOf("agent"));
  await checkTypes("the greeter", sourcesOf("greeter"));
}

function checkTypes(name: string, ...folders: readonly string[]): Promise<void> {
  const words = ["--strict", "--cache-dir", join(BUILT, "mypy"), ...folders];
  const options = { folder: BUILT, variables: { MYPYPATH: LIBRARY } };
  return check(`mypy, ${name}`, () => runCommand(tool("mypy"), words, options));
}

async function runTests(work: string, sdk: string | undefined, files: string[]): Promise<void> {
  symlinkSync(join(ROOT, "src", "cli", "launcher.js"), join(work, "stet"));
  const PATH = [work, dirname(process.execPath), process.env["PATH"]].join(delimiter);
  // The command starts five times, so it shares the cache of the integration tests.
  process.env["NODE_COMPILE_CACHE"] = join(ROOT, "node_modules", ".cache", "compiled");
  const PYTHONPATH = [LIBRARY, MANUAL].join(delimiter);
  if (sdk !== undefined) {
    const chosen = ["-c", join(HERE, "pytest.ini"), "-k", "not declared_version"];
    const words = [...PYTEST, ...chosen, ...files.map((file) => join(TESTS, file))];
    const variables = { PATH, PYTHONPATH: sdk + delimiter + PYTHONPATH };
    return check("another SDK", () => runCommand(tool("python"), words, { variables }));
  }
  const library = [...PYTEST, "-c", join(HERE, "pytest.ini"), TESTS, MANUAL];
  // Many tests start Python, which would otherwise compile all packages again.
  const cache = { PYTHONDONTWRITEBYTECODE: "", PYTHONPYCACHEPREFIX: join(BUILT, "compiled") };
  const marked = (marker: string) => () =>
    runCommand(tool("python"), [...library, "-m", marker], {
      variables: { PATH, PYTHONPATH, ...cache },
    });
  const waiting = check("the library's tests that wait", marked("waits"));
  await check("the library's tests", marked("not waits"));
  await waiting;
  const python = join(work, "venv", "bin", "python");
  await runCommand(tool("uv"), ["venv", "--python", tool("python"), join(work, "venv")]);
  const pip = ["pip", "install", "--python", python];
  const requirements = ["-r", "requirements.txt", "-c", join(HERE, "requirements.txt")];
  for (const template of TEMPLATES) {
    // The second project's tests start faster with the bytecode that those of the first leave.
    const variables = { PATH, PYTHONDONTWRITEBYTECODE: "" };
    const options = { folder: join(work, template), variables };
    const flags = ["--template", template, "--language", "python", "--no-install"];
    await check(`the tests of stet new --template ${template}`, async () => {
      await runCommand("stet", ["new", options.folder, ...flags], { variables: { PATH } });
      await runCommand(tool("uv"), [...pip, ...requirements], options);
      return await runCommand(python, PYTEST, options);
    });
  }
}

async function main(): Promise<number> {
  const options = {
    help: { type: "boolean" },
    "test-types": { type: "boolean" },
    sdk: { type: "string" },
  } as const;
  const { values, positionals } = readFlags(() => parseArgs({ options, allowPositionals: true }));
  if (values.help === true) {
    print(HELP);
    return 0;
  }
  writeManual();
  if (values["test-types"] === true) await checkTypes("the library's tests", TESTS, MANUAL);
  else {
    if (values.sdk === undefined) await checkSources();
    const work = mkdtempSync(join(tmpdir(), "stet-python-"));
    await runTests(work, values.sdk, positionals).finally(() => rmSync(work, { recursive: true }));
  }
  print(`${counts.passed} passed, ${counts.failed} failed`);
  return counts.failed === 0 ? 0 : 1;
}

process.exit(await explainUsage(main));
