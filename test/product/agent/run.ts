// `make agent-template`: creates the agent of `stet new`, and uses it as its README says.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { findChromium } from "#fixtures/chromium";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { packForNpm } from "../../../deploy/packages/npm-package.ts";
import { OUTPUT, ROOT, removeParts, VERSION } from "../../../deploy/packages/places.ts";
import description from "../../../package.json" with { type: "json" };
import { APART, whyNoNetwork } from "../newcomer/own-network.ts";
import { commandsOf } from "./readme.ts";

const HELP = `Usage: node test/product/agent/run.ts [options]

Unpacks the package of Stet for npm, runs "stet new --template agent" outside the checkout, and runs
the project's tests. Then it starts the project as its README says, in a network of its own, and
uses the page in Chromium: through a reload, a stop, a killed node, an approval, a model that
answers 429, and a spent budget. Pictures go to .build/agent/LANGUAGE.

Options:
  --language NAME   typescript (the default) or python
  --packed          take the package for npm that "make packages" has left
  --help            print this text

Exit code: 0 when everything holds, 1 otherwise, 2 on wrong usage.
`;
const LANGUAGES = ["typescript", "python"];
const COMMAND_MS_MAX = 600_000;
const REASON_CHARACTERS_MAX = 6_000;

const counts = { passed: 0, failed: 0 };
const print = (line: string): void => void process.stdout.write(`${line}\n`);

function report(name: string, problem?: string): void {
  counts[problem === undefined ? "passed" : "failed"]++;
  print(problem === undefined ? `ok  ${name}` : `FAILED  ${name}: ${problem}`);
}

/** Runs a command as one check, and returns whether it has succeeded. */
async function check(
  name: string,
  [program = "", ...words]: readonly string[],
  place: { readonly cwd: string; readonly env: NodeJS.ProcessEnv },
): Promise<boolean> {
  const limit = { timeout: COMMAND_MS_MAX, killSignal: "SIGKILL" } as const;
  const child = spawn(program, words, { ...place, ...limit, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on("line", (line) => {
      if (line.startsWith(PASSED)) report(line.slice(PASSED.length));
      else output = `${output}\n${line}`.slice(-REASON_CHARACTERS_MAX);
    });
  }
  const [code] = await once(child, "close");
  report(name, code === 0 ? undefined : output);
  return code === 0;
}

/** Begins the line that `visit.ts` prints for each of its checks. */
const PASSED = "passed: ";

async function play(language: string, tarball: string, work: string): Promise<void> {
  // The user has none of the variables of make, npm and Stet, and no key for a real model.
  const isOwn = ([name]: [string, unknown]) =>
    !/^(npm_(?!config_registry)|make|mfl|stet_|restate_|openai_|port$)/i.test(name);
  const PATH = [join(work, "bin"), dirname(process.execPath), process.env["PATH"]];
  const env = {
    ...Object.fromEntries(Object.entries(process.env).filter(isOwn)),
    PATH: PATH.join(delimiter),
    npm_config_prefer_offline: "true",
  };
  if (!(await check("unpack Stet", ["tar", "-xf", tarball], { cwd: work, env }))) return;
  // `make newcomer` proves the installation of its 400 MB of dependencies, so these are borrowed.
  symlinkSync(join(ROOT, "node_modules"), join(work, "package", "node_modules"));
  mkdirSync(join(work, "bin"));
  symlinkSync(join(work, "package", description.bin.stet), join(work, "bin", "stet"));
  const create = `stet new shop --template agent --language ${language}`;
  if (!(await check(create, ["sh", "-c", create], { cwd: work, env }))) return;

  const project = { cwd: join(work, "shop"), env };
  for (const command of commandsOf(project.cwd, "Test it")) {
    await check(command, ["unshare", ...APART, "sh", "-c", command], project);
  }
  const pictures = join(ROOT, ".build", "agent", language);
  rmSync(pictures, { recursive: true, force: true });
  mkdirSync(pictures, { recursive: true });
  const visit = [process.execPath, join(import.meta.dirname, "visit.ts"), pictures];
  await check("the visit ends", ["unshare", ...APART, ...visit], project);
}

async function main(): Promise<number> {
  const flag = { type: "boolean", default: false } as const;
  const language = { type: "string", default: "typescript" } as const;
  const { values } = readFlags(() =>
    parseArgs({ options: { language, packed: flag, help: flag } }),
  );
  if (values.help) {
    print(HELP);
    return 0;
  }
  if (!LANGUAGES.includes(values.language)) {
    throw new UsageError(`--language knows ${LANGUAGES.join(" and ")}`);
  }
  const work = mkdtempSync(join(tmpdir(), "stet-agent-"));
  try {
    findChromium();
    const reason = whyNoNetwork();
    if (reason !== undefined) throw new Error(reason);
    print(`Creating the ${values.language} agent in ${work}`);
    const tarball = values.packed ? join(OUTPUT, `stet-${VERSION}.tgz`) : await packForNpm();
    await play(values.language, tarball, work);
  } catch (error) {
    report("agent-template", (error as Error).message);
  } finally {
    rmSync(work, { recursive: true });
    removeParts();
  }
  print(`${counts.passed} passed, ${counts.failed} failed`);
  return counts.failed === 0 ? 0 : 1;
}

process.exit(await explainUsage(main));
