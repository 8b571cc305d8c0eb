// `make sdk-versions`: the libraries' main tests with the oldest and the newest SDK that they take.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { explainUsage, readFlags } from "#fixtures/usage-error";
import manifest from "../../../deploy/packages/library/manifest.json" with { type: "json" };
import { ROOT } from "../../../deploy/packages/places.ts";
import { runCommand } from "../../../deploy/packages/run-command.ts";

const HELP = `Usage: node test/product/sdk-versions/run.ts [--short]

Installs the oldest and the newest version of each SDK that the libraries accept, and runs their
main tests with each. If both are one version, it runs once. With --short, only the tests of the
SDKs' private parts run.

Exit code: 0 when all pass, 1 otherwise, 2 on wrong usage.
`;
const SDK = "@restatedev/restate-sdk";
const SHORT_TESTS = [
  "unit/libraries/handlers/sdk-check",
  "unit/libraries/handlers/busy-provider",
  "integration/testing/same-name",
];
const MAIN_TESTS = ["library", "parallel-work", "parallel-waits", "streams", "fan-out"];
const PYTHON_TESTS = [
  "test_sdk",
  "test_same_name",
  "test_handlers",
  "test_parallel",
  "test_failures",
];

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const node = (words: string[], variables: Record<string, string> = {}) =>
  runCommand(process.execPath, words, { folder: ROOT, variables });

interface Language {
  readonly name: string;
  /** Installs the SDK into a folder, and returns its version. */
  install(folder: string, end: "oldest" | "newest"): Promise<string>;
  test(folder: string, isShort: boolean): Promise<unknown>;
}

const typescript: Language = {
  name: SDK,
  async install(folder, end) {
    const range = manifest.peerDependencies[SDK];
    const wanted = `${SDK}@${end === "oldest" ? range.slice(1) : range}`;
    await runCommand("npm", [
      "install",
      "--ignore-scripts",
      "--no-audit",
      "--prefix",
      folder,
      wanted,
    ]);
    return JSON.parse(readFileSync(join(folder, "node_modules", SDK, "package.json"), "utf8"))
      .version;
  },
  async test(folder, isShort) {
    const hook = join(import.meta.dirname, "other-sdk.ts");
    const variables = { OTHER_SDK: folder, NODE_OPTIONS: `--import=${hook}` };
    const script = `process.stdout.write(import.meta.resolve("${SDK}/fetch"))`;
    const used = await node(["--input-type=module", "--eval", script], variables);
    if (!used.includes(folder)) throw new Error(`The tests would use ${used}`);
    const more = isShort ? [] : MAIN_TESTS.map((name) => `integration/testing/${name}`);
    const files = [...SHORT_TESTS, ...more].map((name) => `test/${name}.test.ts`);
    await node(["test/run-vitest.ts", ...files], variables);
  },
};

const python: Language = {
  name: "restate-sdk",
  async install(folder, end) {
    const project = readFileSync(join(ROOT, "src/libraries/python/pyproject.toml"), "utf8");
    const [, range = ""] = /"(restate-sdk[^"]+)"/.exec(project) ?? [];
    const tools = join(ROOT, ".build/python/tools/bin");
    const where = ["--python", join(tools, "python"), "--target", folder];
    const which = ["--no-deps", "--resolution", end === "oldest" ? "lowest" : "highest", range];
    await runCommand(join(tools, "uv"), ["pip", "install", ...where, ...which]);
    return (await runCommand(join(tools, "uv"), ["pip", "freeze", ...where])).replace(
      /.*==|\s/gs,
      "",
    );
  },
  test: (folder, isShort) =>
    node([
      ...["test/product/python/run.ts", "--sdk", folder],
      ...PYTHON_TESTS.slice(0, isShort ? 1 : undefined).map((name) => `${name}.py`),
    ]),
};

async function main(): Promise<number> {
  const options = { help: { type: "boolean" }, short: { type: "boolean" } } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help === true) {
    print(HELP);
    return 0;
  }
  const counts = { passed: 0, failed: 0 };
  const tested = new Set<string>();
  for (const language of [typescript, python]) {
    for (const end of ["oldest", "newest"] as const) {
      const folder = mkdtempSync(join(tmpdir(), "stet-sdk-"));
      try {
        const name = `${language.name} ${await language.install(folder, end)}`;
        print(`The ${end} is ${name}`);
        if (!tested.has(name)) await language.test(folder, values.short === true);
        tested.add(name);
        counts.passed++;
      } catch (error) {
        print(`${error}\nFAILED  the ${end} ${language.name}`);
        counts.failed++;
      } finally {
        rmSync(folder, { recursive: true });
      }
    }
  }
  print(`${counts.passed} passed, ${counts.failed} failed, 0 skipped`);
  return counts.failed === 0 ? 0 : 1;
}

process.exit(await explainUsage(main));
