// `make frameworks`: the agents of `docs/frameworks.md` repeat no recorded step.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import description from "../../../package.json" with { type: "json" };
import { runOnLoopback } from "../../fixtures/loopback.ts";
import { explainUsage, readFlags, UsageError } from "../../fixtures/usage-error.ts";
import {
  EXAMPLES,
  type Example,
  FOLDER,
  LIBRARY_FOLDER,
  LIBRARY_WHEEL,
  ROOT,
  SOURCES,
} from "./examples.ts";

const INSTALL_TIMEOUT_MS = 900_000;
const PROGRESS_INTERVAL_MS = 10_000;
const CONSTRAINTS = join(import.meta.dirname, "constraints.txt");
/** For each registry: the files that pin its versions, and the command that installs them. */
const INSTALLERS = {
  npm: {
    pins: [join(SOURCES, "package.json"), join(SOURCES, "package-lock.json")],
    command: "npm ci --ignore-scripts --loglevel=error",
  },
  pip: {
    pins: [join(SOURCES, "requirements.txt"), CONSTRAINTS],
    command:
      "python3 -m venv --clear .venv && " +
      '.venv/bin/pip install -q --no-compile -r requirements.txt -c "$CONSTRAINTS"',
  },
};

const NAMES = EXAMPLES.map(({ name }) => name);
const HELP = `Usage: make frameworks [ARGS="options"]

Runs each agent of docs/frameworks.md with a node and a mock model, through failures, a suspension
and kill -9 of the node. No recorded model call or tool may run again.

It installs pinned packages into .build/frameworks, and then runs in a network that has loopback
alone. It needs Linux with unshare and ip, npm, and Python 3.15 or later.

Options:
  --only A,B   what to run: ${NAMES.join(", ")}
  --help       print this text

Exit code: 0 when all pass, 1 otherwise, 2 on wrong usage.`;

async function main(): Promise<number> {
  const options = { only: { type: "string" }, help: { type: "boolean" } } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help === true) {
    console.log(HELP);
    return 0;
  }
  const names = values.only?.split(",") ?? NAMES;
  const unknown = names.find((name) => !NAMES.includes(name));
  if (unknown !== undefined) {
    throw new UsageError(`--only knows ${NAMES.join(", ")}, and not "${unknown}"`);
  }
  const filter = (path: string) => !/\/(node_modules|\.venv)$/.test(path);
  cpSync(SOURCES, FOLDER, { recursive: true, filter });
  rewriteForPlainSdks();
  const chosen = EXAMPLES.filter(({ name }) => names.includes(name));
  for (const registry of new Set(chosen.map((example) => example.registry))) {
    if (await install(registry)) continue;
    console.log(`FAILED  ${registry} has not installed the packages`);
    return 1;
  }
  cpSync(SOURCES, LIBRARY_FOLDER, { recursive: true, filter });
  addLibraries();
  return runOnLoopback([join(import.meta.dirname, "on-loopback.ts"), ...names]);
}

/** The examples use the libraries. Their first copy proves that the plain SDKs work too. */
function rewriteForPlainSdks(): void {
  for (const name of globSync(["*_agent.py", "agent.js", "shop.js"], { cwd: SOURCES })) {
    const plain = readFileSync(join(SOURCES, name), "utf8")
      .replace("import stet\n", "")
      .replace('stet from "stet-library"', 'restate from "@restatedev/restate-sdk/fetch"')
      .replace(/, scope(=|: )"none"/, "")
      .replaceAll("stet.", "restate.")
      .replaceAll("context.step(", "context.run(");
    if (/\bstet\b/.test(plain)) throw new Error(`${name} still uses the library`);
    writeFileSync(join(FOLDER, name), plain);
  }
}

/** No lock file can name the libraries, since each build changes their packages. */
function addLibraries(): void {
  const packages = join(ROOT, ".build", "library");
  const wheel = `stet_library-${description.version}-py3-none-any.whl`;
  cpSync(join(packages, wheel), LIBRARY_WHEEL);
  // Without it, Bun and esbuild follow the checkout's `paths` to the library's sources.
  writeFileSync(join(LIBRARY_FOLDER, "tsconfig.json"), "{}");
  const folder = join(LIBRARY_FOLDER, "node_modules", "stet-library");
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const packed = join(packages, `stet-library-${description.version}.tgz`);
  execFileSync("tar", ["-xzf", packed, "--strip-components=1", "-C", folder]);
}

/** Installs only if the pins have changed. Returns false if the installation fails. */
async function install(registry: Example["registry"]): Promise<boolean> {
  const { pins, command } = INSTALLERS[registry];
  const wanted = pins.map((path) => readFileSync(path, "utf8")).join("");
  const stamp = join(FOLDER, `.installed-${registry}`);
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === wanted) return true;
  rmSync(stamp, { force: true });
  console.log(`Installing with ${registry}`);
  let waitedMs = 0;
  const progress = setInterval(() => {
    waitedMs += PROGRESS_INTERVAL_MS;
    console.log(`  still installing (${waitedMs / 1_000} s)`);
  }, PROGRESS_INTERVAL_MS);
  const env = { ...process.env, CONSTRAINTS };
  const options = { cwd: FOLDER, env, stdio: "inherit", timeout: INSTALL_TIMEOUT_MS } as const;
  const [code] = await once(spawn("sh", ["-c", command], options), "exit");
  clearInterval(progress);
  if (code === 0) writeFileSync(stamp, wanted);
  return code === 0;
}

process.exit(await explainUsage(main));
