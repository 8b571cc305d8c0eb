// `make bench`: see --help.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { isolateNetwork } from "../fixtures/loopback.ts";
import { EXIT_USAGE, explainUsage } from "../fixtures/usage-error.ts";
import { runBackups } from "./backups.ts";
import { compare } from "./compare.ts";
import { runConsole } from "./console/run-console.ts";
import { runLimits } from "./limits.ts";
import { runNodes } from "./nodes.ts";
import type { Options } from "./options.ts";
import { HELP, parseOptions } from "./options.ts";
import { runBaseline, runEncryption, runTracing } from "./paired.ts";
import { runProfiles } from "./profile.ts";
import { runLatency } from "./real-work/latency.ts";
import { runRealWork } from "./real-work/run-real-work.ts";
import { formatGoals, formatTable, writeResults } from "./report.ts";
import { runRestore } from "./restore.ts";
import { runScale } from "./scale.ts";
import { findMissing } from "./servers.ts";
import { runJournals } from "./sql/run-journals.ts";
import { runSql } from "./sql/run-sql.ts";
import { runThreads } from "./threads.ts";
import { runWays } from "./ways.ts";

const EXIT_FAILED = 1;

async function runComparison(options: Options, directory: string): Promise<readonly string[]> {
  const results = await compare(options, directory);
  if (results.rows.length > 0) {
    console.log(`${formatTable(results)}\n\n${formatGoals(results)}`);
    console.log(`Written to ${writeResults("results", results)}`);
  }
  return results.errors;
}

/** Each returns what failed. */
const RUNS = {
  "real-work": runRealWork,
  latency: runLatency,
  threads: runThreads,
  nodes: runNodes,
  compare: runComparison,
  profile: runProfiles,
  scale: runScale,
  sql: runSql,
  journals: runJournals,
  console: runConsole,
  ways: runWays,
  limits: runLimits,
  baseline: runBaseline,
  encryption: runEncryption,
  tracing: runTracing,
  backups: runBackups,
  restore: runRestore,
};

async function main(): Promise<number> {
  const options = parseOptions(process.argv.slice(2));
  if (options === "help") {
    console.log(HELP);
    return 0;
  }
  const missing = options.targets.map(findMissing).filter((text) => text !== undefined);
  if (missing.length > 0) {
    console.error(missing.join("\n"));
    return EXIT_USAGE;
  }
  if (options.targets.includes("oracle")) await isolateNetwork();
  const directory = mkdtempSync(join(tmpdir(), "bench-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
  const errors = await RUNS[options.mode](options, directory);
  for (const error of errors) console.error(`ERROR ${error}`);
  return errors.length === 0 ? 0 : EXIT_FAILED;
}

for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(EXIT_FAILED));
process.exit(await explainUsage(main));
