// `make crash`: kills the server again and again under a mixed load, then compares what is left
// with a ledger that the server never saw.
import { writeFileSync } from "node:fs";
import process from "node:process";
import { wholeNumber, wholeNumbers } from "../../fixtures/usage-error.ts";
import { print, readCommand, runMain, SEED_OPTION } from "../command.ts";
import type { CampaignOptions } from "./campaign.ts";
import { runCampaign } from "./campaign.ts";
import { printReport } from "./mixed-load.ts";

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
  if (jsonFile !== undefined) writeFileSync(jsonFile, `${JSON.stringify(report, null, 2)}\n`);
  const { serverKills, nodeKills, deploymentKills } = report;
  const ofOne = nodeKills === 0 ? "" : ` (${nodeKills} of one node)`;
  const faults = `${serverKills} crashes of the server${ofOne}, ${deploymentKills} of the services`;
  return printReport(report, faults);
}

function readOptions(): { options: CampaignOptions; jsonFile: string | undefined } {
  const values = readCommand(HELP, {
    kills: { type: "string", default: "50" },
    clients: { type: "string", default: "24" },
    threads: { type: "string", default: "1" },
    seed: SEED_OPTION,
    "port-base": { type: "string" },
    json: { type: "string" },
  });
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

process.exitCode = await runMain(main);
