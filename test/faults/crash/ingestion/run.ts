// `make crash-ingestion`: see --help.
import process from "node:process";
import { wholeNumber } from "../../../fixtures/usage-error.ts";
import { print, readCommand, runMain, SEED_OPTION, sumUp } from "../../command.ts";
import { SeededRandom } from "../seeded-random.ts";
import { runIngestion } from "./campaign.ts";

const HELP = `Usage: node test/faults/crash/ingestion/run.ts [options]

A producer pushes records through one stream into a cluster of three nodes, which are killed and
started again meanwhile. It goes on at any node behind what is committed. Then another one sends all
records again, from the first. Every record has to take effect once, and those of a key in order.

Options:
  --records N      records (default: 100000)
  --kills N        nodes that are killed, one after the other (default: 12)
  --keys N         objects that take the records (default: 100)
  --seed N         seed of all choices (default: drawn, and printed)
  --help           print this text

Exit code: 0 when every record took effect once and in order, 1 otherwise, 2 on wrong usage.
`;

async function main(): Promise<number> {
  const values = readCommand(HELP, {
    records: { type: "string", default: "100000" },
    kills: { type: "string", default: "12" },
    keys: { type: "string", default: "100" },
    seed: SEED_OPTION,
  });
  const random = new SeededRandom(wholeNumber("--seed", values.seed));
  print(`${values.records} records, ${values.kills} kills; again with --seed ${values.seed}`);
  const { kills, cuts, violations } = await runIngestion({
    records: wholeNumber("--records", values.records, 1),
    kills: wholeNumber("--kills", values.kills),
    keys: wholeNumber("--keys", values.keys, 1),
    random: (bound) => random.between(0, bound - 1),
    onProgress: (line) => print(`  ${line}`),
  });
  for (const violation of violations) print(`VIOLATION ${violation}`);
  print(`${kills} nodes killed, ${cuts} connections lost`);
  return sumUp([{ violations }]);
}

process.exit(await runMain(main));
