/**
 * `make cli-compat`: the official command line against the original server and against Stet, and
 * `stet` with the same words. Prints a line per command: same, explained, or what differs.
 */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { isolateNetwork } from "../../fixtures/loopback.ts";
import { NodeProcess, type Target } from "../../fixtures/node-process.ts";
import { oracleProgram } from "../../fixtures/oracle.ts";
import { explainUsage, readFlags } from "../../fixtures/usage-error.ts";
import { listen } from "../conformance/support/serving/listen.ts";
import { COMMAND_LINES, type CommandLine } from "./command-lines.ts";
import { comparable, difference, namedIn, type Print } from "./prints.ts";
import { hasSharedQueue, prepare, type Scene } from "./scene.ts";
import { serve } from "./services.ts";

const HELP = `Usage: node test/compat/cli/run.ts [--filter TEXT] [--verbose]

  --filter TEXT   only command lines with this text; earlier ones may have to come first
  --verbose       also show explained differences, and what restate and stet print
`;

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const OURS = join(ROOT, "src", "cli", "launcher.js");
const DEADLINE_MS = 60_000;
const SCENES_MAX = 5;
const SETTINGS = { DEFAULT_NUM_PARTITIONS: "2", WORKER__CLEANUP_INTERVAL: "3s" };
/** Well-formed ids that nobody gave out. */
const UNKNOWN = {
  "unknown-deployment": "dp_109BqrvMRIvMs6fPavaJF05",
  "unknown-invocation": "inv_1foptQAxwNUu5ER0cuqk8gC9y9c0CI88y2",
  "unknown-subscription": "sub_11XHoawrCiWtv8kzhEyGtsR",
};

interface Column {
  readonly scene: Scene;
  readonly prints: readonly Print[];
}

async function main(): Promise<number> {
  const { values } = readFlags(() =>
    parseArgs({
      options: {
        filter: { type: "string", default: "" },
        verbose: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    }),
  );
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  await isolateNetwork();
  const lines = COMMAND_LINES.filter(({ words }) => words.includes(values.filter));
  const silent = createServer((socket) => socket.destroy());
  const addresses = {
    uri: await serve(),
    newer: await serve(true),
    closed: `http://127.0.0.1:${await listen(silent)}/`,
    broker: `127.0.0.1:${await listen(createServer((socket) => socket.destroy()))}`,
  };
  const original = await runColumn("original", oracleProgram("cli"), addresses, lines);
  const stet = await runColumn("stet", oracleProgram("cli"), addresses, lines);
  const ours = await runColumn("stet", OURS, addresses, lines);
  let failures = 0;
  for (const [at, line] of lines.entries()) {
    failures += judge(line, at, { original, stet, ours }, values.verbose);
  }
  process.stdout.write(`\n${lines.length - failures} passed, ${failures} failed\n`);
  return failures === 0 ? 0 : 1;
}

/** Runs all command lines against a server of its own. */
async function runColumn(
  target: Target,
  program: string,
  addresses: Readonly<Record<string, string>>,
  lines: readonly CommandLine[],
): Promise<Column> {
  for (let count = 0; count < SCENES_MAX; count++) {
    const node = await NodeProcess.start({ target, name: "node-1", settings: SETTINGS });
    const home = mkdtempSync(join(tmpdir(), "cli-compat-"));
    try {
      const scene = {
        ...UNKNOWN,
        ...addresses,
        ...(await prepare(node, addresses["uri"] ?? "")),
      };
      if (await hasSharedQueue(node)) continue;
      const prints: Print[] = [];
      for (const line of lines) prints.push(await runLine(program, line, { node, home, scene }));
      return { scene, prints };
    } finally {
      await node.dispose();
      rmSync(home, { recursive: true, force: true });
    }
  }
  throw new Error(`${target} has put two calls into one queue in each of ${SCENES_MAX} scenes`);
}

interface Place {
  readonly node: NodeProcess;
  readonly home: string;
  readonly scene: Scene;
}

function runLine(
  program: string,
  { words, editor }: CommandLine,
  { node, home, scene }: Place,
): Promise<Print> {
  const parameters = [...words.matchAll(/"([^"]*)"|'([^']*)'|\S+/g)].map(([word, one, two]) =>
    (one ?? two ?? word).replace(/\{([\w-]+)\}/g, (all, name: string) => scene[name] ?? all),
  );
  const env = {
    PATH: process.env["PATH"],
    HOME: home,
    NO_COLOR: "1",
    RESTATE_ADMIN_URL: node.admin,
    RESTATE_INGRESS_URL: node.ingress,
    EDITOR: join(home, "editor"),
  };
  const [find, replacement] = editor ?? ["", ""];
  writeFileSync(env.EDITOR, `#!/bin/sh\nsed -i 's/${find}/${replacement}/' "$1"\n`, {
    mode: 0o700,
  });
  return new Promise((resolve) => {
    const options = { env, cwd: home, timeout: DEADLINE_MS };
    const child = execFile(program, parameters, options, (error, output, errors) => {
      const exitCode = error === null ? 0 : Number(error.code ?? -1);
      resolve({ exitCode, output, errors });
    });
    child.stdin?.end();
  });
}

/** Prints the result for one command line; 1 if something differs that nobody explained. */
function judge(
  line: CommandLine,
  at: number,
  columns: Readonly<Record<"original" | "stet" | "ours", Column>>,
  isVerbose: boolean,
): 0 | 1 {
  const printOf = (name: keyof typeof columns): readonly [Print, Scene] => {
    const { prints, scene } = columns[name];
    return [prints[at] as Print, scene];
  };
  const official = difference(comparable(...printOf("original")), comparable(...printOf("stet")));
  // Naming more is no difference.
  const ours = difference(summary(...printOf("stet")), summary(...printOf("ours"))).filter((each) =>
    each.startsWith("-"),
  );
  const verdicts = [verdictOf(official, line.differs), verdictOf(ours, line.ours)];
  const [first, second] = verdicts;
  const { exitCode } = printOf("original")[0];
  process.stdout.write(`${line.words}: ${exitCode}\n    restate: ${first}; stet: ${second}\n`);
  const isFailure = verdicts.includes("DIFFERS");
  if (isFailure || isVerbose) {
    for (const each of [...official, ...ours.map((text) => `stet ${text}`)]) {
      process.stdout.write(`        ${each}\n`);
    }
  }
  for (const name of isVerbose ? (["stet", "ours"] as const) : []) {
    const { output, errors } = printOf(name)[0];
    process.stdout.write(`--- ${name}\n${output}${errors}`);
  }
  return isFailure ? 1 : 0;
}

function verdictOf(differences: readonly string[], reason: string | undefined): string {
  if (differences.length === 0) return "same";
  return reason ?? "DIFFERS";
}

/** What scripts go by: whether it worked, and which invocations it names. */
function summary(print: Print, scene: Scene): string[] {
  return [print.exitCode === 0 ? "succeeds" : "fails", ...namedIn(print, scene)];
}

process.exit(await explainUsage(main));
