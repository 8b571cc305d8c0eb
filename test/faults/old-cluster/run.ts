// `make old-cluster`: what age costs a cluster, and whether it levels off under load.
import process from "node:process";
import { UsageError, wholeNumber } from "../../fixtures/usage-error.ts";
import { oneOf, print, readCommand, runMain, sumUp } from "../command.ts";
import { Checks, formatChecks } from "../crash/checks.ts";
import { findMissing } from "../failover/cluster.ts";
import { sizesAt } from "./aging.ts";
import { runComparison, STEPS } from "./comparison.ts";
import { runSoak } from "./soak.ts";

const HELP = `Usage: node test/faults/old-cluster/run.ts [options]

The part "aged" builds three nodes with 2,000,000 retained invocations, 1,000,000 objects, 100,000
tenants, 10,000 schedules and 1,000 deployments. It copies the rows of real calls under new ids, and
checks by calls, SQL and digests that the nodes read them as their own. Then it compares that
cluster with an empty one, and prints each figure with its bound. Its steps are:

  rest      CPU time beside one call a second; at most 2 % of a core more for each node
  calls     CPU time of a call; at most 1.3 times as much
  kill      a failover under calls, and the start after kill -9
  console   the requests of the first page and list, and the whole index
  backup    a backup under calls, and its restore on one node
  join      a fourth node gets its share, under calls

The part "soak" runs three nodes under mixed load with retentions of a minute. Memory, disk, open
files and metric series of each node must level off; level.ts has the rule. Compiled code and the
allocator's peaks grow for some 50 minutes, which a shorter run than the default may take for a
leak.

It needs Linux, and at the full scale about 30 GB in the temporary folder.

Options:
  --only NAMES      parts or steps, with commas between them (default: aged,soak)
  --scale PERCENT   of the aged cluster's sizes (default: 100)
  --rest-seconds N  of the step "rest" (default: 900)
  --calls N         measured calls to each cluster in the step "calls" (default: 30000)
  --soak-minutes N  of the soak (default: 100)
  --rate N          operations per second in the soak (default: 60)
  --samples FILE    append the soak's samples to this file, as lines of JSON
  --help            print this text

Exit code: 0 when every check holds, 1 otherwise, 2 on wrong usage.
`;

async function main(): Promise<number> {
  const values = readCommand(HELP, {
    only: { type: "string", default: "aged,soak" },
    scale: { type: "string", default: "100" },
    "rest-seconds": { type: "string", default: "900" },
    calls: { type: "string", default: "30000" },
    "soak-minutes": { type: "string", default: "100" },
    rate: { type: "string", default: "60" },
    samples: { type: "string" },
  });
  const only = values.only
    .split(",")
    .map((name) => oneOf("--only", name, ["aged", "soak", ...STEPS]));
  const comparison = {
    sizes: sizesAt(wholeNumber("--scale", values.scale, 1)),
    steps: STEPS.filter((step) => only.includes("aged") || only.includes(step)),
    restSeconds: wholeNumber("--rest-seconds", values["rest-seconds"], 1),
    callCount: wholeNumber("--calls", values.calls, 1),
  };
  const soak = {
    minutes: wholeNumber("--soak-minutes", values["soak-minutes"], 2),
    rate: wholeNumber("--rate", values.rate, 1),
    samplesFile: values.samples,
  };
  const missing = findMissing("stet");
  if (missing !== undefined) throw new UsageError(missing);
  const checks = new Checks();
  // A part that breaks is one failure, and the other part still runs.
  const runPart = (name: string, part: Promise<void>) =>
    part.catch((error: Error) => checks.check(`${name} ends`, false, () => `${error.stack}`));
  if (comparison.steps.length > 0) await runPart("aged", runComparison(comparison, checks));
  if (only.includes("soak")) await runPart("soak", runSoak(soak, checks));
  for (const line of formatChecks(checks.results())) print(line);
  return sumUp(checks.results());
}

// Loops of a part that broke may still run.
process.exit(await runMain(main));
