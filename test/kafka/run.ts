// The second part of `make kafka`: see --help.
import { randomInt } from "node:crypto";
import process from "node:process";
import { parseArgs } from "node:util";
import { SeededRandom } from "../crash/seeded-random.ts";
import { explainUsage, readFlags, wholeNumber } from "../fixtures/usage-error.ts";
import { runCampaign } from "./campaign.ts";

const HELP = `Usage: node test/kafka/run.ts [options]

Records go through a real broker and three nodes into counters. Meanwhile nodes are killed and
frozen, the broker and the deployment are killed, and the consumers restart without their offsets.
Each record has to count once, and those of a key in order. Needs Java 17 and Maven.

Options:
  --records N      records (default: 1000000)
  --faults N       faults, of the four kinds in turn (default: 12)
  --keys N         counters (default: 1000)
  --seed N         chooses the nodes (default: drawn, and printed)
  --help           print this text

Exit code: 0 when all counters are right, 1 otherwise, 2 on wrong usage.
`;

const print = (line: string) => void process.stdout.write(`${line}\n`);

async function main(): Promise<number> {
  const number = (usual: number) => ({ type: "string", default: `${usual}` }) as const;
  const options = {
    records: number(1_000_000),
    faults: number(12),
    keys: number(1_000),
    seed: number(randomInt(2 ** 32)),
    help: { type: "boolean" },
  } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  const random = new SeededRandom(wholeNumber("--seed", values.seed));
  const faults = wholeNumber("--faults", values.faults);
  const records = wholeNumber("--records", values.records, Math.max(1, faults));
  print(`${records} records, ${faults} faults; again with --seed ${values.seed}`);
  const violations = await runCampaign({
    records,
    faults,
    keys: wholeNumber("--keys", values.keys, 1),
    random: (bound) => random.between(0, bound - 1),
    onProgress: (line) => print(`  ${Math.round(process.uptime())} s: ${line}`),
  });
  for (const violation of violations.slice(0, 20)) print(`VIOLATION ${violation}`);
  print(violations.length === 0 ? "1 passed, 0 failed" : "0 passed, 1 failed");
  return Math.min(1, violations.length);
}

process.exit(await explainUsage(main));
