// `make crash`: kills the server again and again under a mixed load, then compares what is left
// with a ledger that the server never saw.
import { writeFileSync } from "node:fs";
import process from "node:process";
import { parseArgs } from "node:util";
import { readFlags, wholeNumber, wholeNumbers } from "../../fixtures/usage-error.ts";
import { print, runMain, SEED_OPTION, sumUp } from "../command.ts";
import type { CampaignOptions, CampaignReport } from "./campaign.ts";
import { runCampaign } from "./campaign.ts";
import { formatChecks } from "./checks.ts";

const HELP = `Usage: node test/faults/crash/run.ts [options]

Kills the built server with SIGKILL at random moments under a mixed load of counters, sends, delayed
sends, sleeps, workflows, awakeables and calls between services, and checks that every acknowledged
effect is there exactly once, every timer fires and not early, and every invocation ends.

Options:
  --kills N        crashes of the server (default: 50)
  --clients N      clients at once (default: 24)
  --threads N      nodes of the server, as worker.threads; with several, every other crash ends only
                   one of them; 1,3,2 takes another number at each start (default: 1)
  --seed N         seed of all choices (default: drawn, and printed)
  --port-base N    first of three ports and one per node (default: whatever is free)
  --json FILE      also write the report to FILE
  --help           print this text

Exit code: 0 when every check holds, 1 otherwise, 2 on wrong usage.
`;

async function main(): Promise<number> {
  const { options, jsonFile } = readOptions();
  const { seed, kills, clients } = options;
  print(`crash: ${kills} crashes under ${clients} clients; again with --seed ${seed}`);
  const report = await runCampaign(options);
  printReport(report);
  if (jsonFile !== undefined) writeFileSync(jsonFile, `${JSON.stringify(report, null, 2)}\n`);
  return sumUp(report.checks);
}

function readOptions(): { options: CampaignOptions; jsonFile: string | undefined } {
  const { values } = readFlags(() =>
    parseArgs({
      options: {
        kills: { type: "string", default: "50" },
        clients: { type: "string", default: "24" },
        threads: { type: "string", default: "1" },
        seed: SEED_OPTION,
        "port-base": { type: "string" },
        json: { type: "string" },
        help: { type: "boolean", default: false },
      },
    }),
  );
  if (values.help) {
    process.stdout.write(HELP);
    process.exit(0);
  }
  const portBase = values["port-base"];
  return {
    options: {
      seed: wholeNumber("--seed", values.seed),
      kills: wholeNumber("--kills", values.kills),
      clients: wholeNumber("--clients", values.clients, 1),
      threads: wholeNumbers("--threads", values.threads, 1),
      portBase: portBase === undefined ? undefined : wholeNumber("--port-base", portBase, 1),
      onProgress: (line) => print(`  ${line}`),
    },
    jsonFile: values.json,
  };
}

function printReport(report: CampaignReport): void {
  print("");
  for (const line of formatChecks(report.checks)) print(line);
  const operations = Object.entries(report.operations).map(([kind, count]) => `${count} ${kind}`);
  print(`\noperations: ${operations.join(", ")}`);
  const { serverKills, nodeKills, deploymentKills, durationMs, seed, folder } = report;
  const seconds = Math.round(durationMs / 1_000);
  const ofOne = nodeKills === 0 ? "" : ` (${nodeKills} of one node)`;
  print(
    `${serverKills} crashes of the server${ofOne}, ${deploymentKills} of the services, ${seconds} s`,
  );
  if (folder !== undefined) print(`data and log of the server: ${folder}; seed ${seed}`);
}

process.exitCode = await runMain(main);
