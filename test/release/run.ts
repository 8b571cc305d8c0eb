// `make release`: the gate that a revision passes before it is called a release.
import { hash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { print } from "../faults/command.ts";
import { git } from "./checkout.ts";
import { GATE_FOLDER, Gate } from "./gate.ts";
import { planRows, type Row } from "./plan.ts";
import { Results } from "./results.ts";
import { formatTable } from "./table.ts";

const HELP = `Usage: make release ARGS="[options]"

Runs every target that checks something, on a clean clone of HEAD, and prints one table. It takes
hours: stop it with Ctrl-C, and start it again to resume. Results and logs stay in ${GATE_FOLDER}.
It needs Linux, root, Go, Rust and the programs of: make system-packages ARGS=--release

A target that skips a check is not green. A red one runs once more, alone, and is flaky if it then
passes. Only a new commit makes a red or flaky row green.

Options:
  --since REVISION  keep the green rows of that revision and later ones (default: HEAD)
  --only A,B        run only these rows or targets, also if they are green
  --table           print the table, and run nothing
  --list            print the command of each row, and run nothing
  --help            print this text

Exit code: 0 when the whole table is green, 1 otherwise, 2 on wrong usage, 130 after a stop.
`;
const EXIT_STOPPED = 130;
const OPTIONS = {
  since: { type: "string", default: "HEAD" },
  only: { type: "string", multiple: true },
  table: { type: "boolean" },
  list: { type: "boolean" },
  help: { type: "boolean" },
} as const;

async function main(): Promise<number> {
  const { values } = readFlags(() => parseArgs({ options: OPTIONS }));
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  const head = git("rev-parse", "HEAD");
  const rows = planRows(readFileSync("Makefile", "utf8"), head);
  const chosen = values.only ? chooseRows(rows, values.only.join().split(",")) : rows;
  if (values.list) {
    for (const row of chosen) print(`${row.name.padEnd(24)} ${commandOf(row)}`);
    return 0;
  }
  if (!values.table) await claimWorkTree();
  const results = new Results(join(GATE_FOLDER, "results.json"), revisionsSince(values.since));
  const due = values.only ? chosen : rows.filter(({ name }) => results.needsRun(name));
  const hasWork = due.length > 0 || rows.some(({ name }) => results.needsSecondTry(name));
  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => stop.abort());
  process.stdout.on("error", () => stop.abort());
  let isSetUp = true;
  if (hasWork && !values.table) {
    if (values.only) for (const { name } of chosen) results.request(name);
    isSetUp = await new Gate(head, results, stop.signal).run(due, chosen);
  }
  const names = rows.map(({ name }) => name);
  print(formatTable(names, results));
  if (stop.signal.aborted) {
    print(`Stopped. To resume: make release ARGS="--since ${values.since}"`);
    return EXIT_STOPPED;
  }
  return isSetUp && names.every((name) => results.resultOf(name) === "green") ? 0 : 1;
}

function chooseRows(rows: readonly Row[], words: readonly string[]): Row[] {
  const chosen = words.flatMap((word) => {
    const named = rows.filter(({ name }) => name === word);
    const found = named.length > 0 ? named : rows.filter(({ target }) => target === word);
    if (found.length === 0) throw new UsageError(`No row is named "${word}". --list prints all.`);
    return found;
  });
  return [...new Set(chosen)];
}

function commandOf({ target, variables }: Row): string {
  return ["make", target, ...variables.map((each) => each.replace(/=(.* .*)/, '="$1"'))].join(" ");
}

/** Returns the revisions from HEAD back to the given one. */
function revisionsSince(since: string): string[] {
  const first = git("rev-parse", "--verify", `${since}^{commit}`);
  if (git("merge-base", first, "HEAD") !== first)
    throw new UsageError(`--since needs a revision that HEAD contains, not "${since}"`);
  const later = git("rev-list", "--ancestry-path", "--topo-order", `${first}..HEAD`);
  return [...later.split("\n").filter(Boolean), first];
}

/** Refuses a work tree that differs from HEAD, or whose results another gate is writing. */
async function claimWorkTree(): Promise<void> {
  if (process.platform !== "linux") throw new UsageError("The gate needs Linux");
  const changes = git("status", "--short");
  if (changes !== "")
    throw new UsageError(`The gate proves HEAD, so commit or remove these first:\n${changes}`);
  // The kernel frees the name of an abstract socket however this process ends.
  const lock = createServer().listen(`\0stet-release-${hash("sha256", process.cwd())}`);
  await once(lock.unref(), "listening").catch((error) => {
    if (error.code !== "EADDRINUSE") throw error;
    throw new UsageError("Another gate is running in this folder. --table shows how far it is.");
  });
}

process.exitCode = await explainUsage(main);
