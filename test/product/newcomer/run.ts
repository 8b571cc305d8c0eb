/** Plays newcomers: from an empty folder to an answer, changed code, a kill and a restart. */
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { packForNpm } from "../../../deploy/packages/npm-package.ts";
import { OUTPUT, removeParts, VERSION } from "../../../deploy/packages/places.ts";
import { runCommand } from "../../../deploy/packages/run-command.ts";
import { CELLS, type Cell, JAVASCRIPT, programFolders } from "./cells.ts";
import { prepareMachine, whyNotPrepared } from "./machine.ts";
import { APART, whyNoNetwork } from "./own-network.ts";

const NAMES = CELLS.map(({ name }) => name).join(",");
const LIST = CELLS.map(
  ({ name, tools, commands }) => `  ${name.padEnd(8)} ${tools.join(", ")}: ${commands}`,
);
const HELP = `Usage: node test/product/newcomer/run.ts [options]

Plays newcomers, each on a machine with other tools: installs Stet, creates a service, starts it
with "stet dev", calls it, changes its code while a call sleeps, kills all with "kill -9", and
starts it again. They run in networks of their own, so that their ports are free. Tools are
downloaded once, to .build/newcomer.

${LIST.join("\n")}

Options:
  --only A,B   newcomers (default: all)
  --packed     take the package for npm that "make packages" has left
  --help       print this text

Exit code: 0 when all succeed, 1 otherwise, 2 on wrong usage.
`;
const PACKED = join(OUTPUT, `stet-${VERSION}.tgz`);
const REASON_CHARACTERS_MAX = 6_000;

/** Such as of a Node that is too old, or of scripts that were not run. */
const WARNING = /^npm warn .*\bstet@|Ignored build scripts: .*\bstet\b/im;

function print(text: string): void {
  process.stdout.write(text);
}

async function play(cell: Cell): Promise<void> {
  const place = mkdtempSync(join(tmpdir(), "stet-newcomer-"));
  try {
    const machine = await prepareMachine(cell.tools, join(place, "programs"));
    const work = join(place, "work");
    mkdirSync(work);
    const path = [...programFolders(work), machine["PATH"]].join(":");
    const environment = { ...machine, PATH: path, STET: await cell.from(), JAVASCRIPT };
    const startMs = performance.now();
    const commands = ["-c", `{ ${cell.commands}\n} 2>&1`];
    const said = await runCommand("sh", commands, { folder: work, variables: environment });
    if (WARNING.test(said)) throw new Error(`the installation warns of Stet:\n${said}`);
    print(`installed in ${secondsSince(startMs)}, `);
    const story = [process.execPath, join(import.meta.dirname, "first-day.ts"), cell.source];
    await runCommand("unshare", [...APART, ...story, cell.develop], {
      folder: join(work, cell.folder),
      variables: environment,
    });
  } finally {
    if (existsSync(place)) rmSync(place, { recursive: true });
  }
}

function secondsSince(startMs: number): string {
  return `${((performance.now() - startMs) / 1_000).toFixed(0)} s`;
}

async function main(): Promise<number> {
  const counts = { passed: 0, failed: 0, skipped: 0 };
  try {
    for (const cell of readCells()) {
      print(`${cell.name} (${cell.tools.join(", ")}): `);
      const reason = whyNoNetwork() ?? whyNotPrepared(cell.tools);
      if (reason !== undefined) {
        counts.skipped += 1;
        print(`skipped, ${reason}\n`);
        continue;
      }
      const startMs = performance.now();
      const problem = await play(cell).then(
        () => undefined,
        ({ message, stdout = "" }: Error & { readonly stdout?: string }) =>
          `${message}\n${stdout}`.slice(-REASON_CHARACTERS_MAX),
      );
      counts[problem === undefined ? "passed" : "failed"] += 1;
      const seconds = secondsSince(startMs);
      print(problem === undefined ? `ok in ${seconds}\n` : `\nFAILED  ${cell.name}: ${problem}\n`);
    }
  } finally {
    removeParts();
  }
  const { passed, failed, skipped } = counts;
  print(`${passed} passed, ${failed} failed${skipped === 0 ? "" : `, ${skipped} skipped`}\n`);
  return failed === 0 ? 0 : 1;
}

function readCells(): readonly Cell[] {
  const options = {
    only: { type: "string", default: NAMES },
    packed: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help) {
    print(HELP);
    process.exit(0);
  }
  return values.only.split(",").map((name) => {
    const cell = CELLS.find((each) => each.name === name);
    if (values.packed && cell?.from === packForNpm) return { ...cell, from: async () => PACKED };
    if (cell !== undefined) return cell;
    throw new UsageError(`--only knows ${NAMES}, and not "${name}"`);
  });
}

process.exit(await explainUsage(main));
