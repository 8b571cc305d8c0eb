// `make parallel`: the random programs of `programs.test.ts`, with other seeds and more of them.
import process from "node:process";
import { NodeProcess } from "#fixtures/node-process";
import { wholeNumber } from "#fixtures/usage-error";
import { oneOf, print, readCommand, runMain, SEED_OPTION, sumUp } from "../../faults/command.ts";
import { runCampaign, type Verdict } from "./campaign.ts";
import { LANGUAGES } from "./handler-process.ts";
import { printHistory } from "./judge.ts";

const HELP = `Usage: node test/integration/parallel/run.ts [options]

Runs random programs of parallel work in the library's handlers on one node: streaming, replayed at
every wait, and in a process that is killed. Prints the wrong calls, the shortest ones in full.

Options:
  --language NAME  ${LANGUAGES.join(" or ")} (default: TypeScript)
  --programs N     how many programs run (default: 200)
  --from N         the seed of the first program (default: drawn, and printed)
  --patience N     the seconds after which a call counts as hanging (default: 50)
  --help           print this text

A seed decides the program and its mode, but not the timing: --from N --programs 1 runs one again.

Exit code: 0 when every call is right, 1 otherwise, 2 on wrong usage.
`;
const SHOWN_MAX = 3;
const PROGRESS_PROGRAMS = 100;

async function main(): Promise<number> {
  const values = readCommand(HELP, {
    language: { type: "string", default: "TypeScript" },
    programs: { type: "string", default: "200" },
    from: SEED_OPTION,
    patience: { type: "string", default: "50" },
  });
  const language = oneOf("--language", values.language, LANGUAGES);
  const from = wholeNumber("--from", values.from);
  const length = wholeNumber("--programs", values.programs, 1);
  const patienceMs = wholeNumber("--patience", values.patience, 1) * 1_000;
  const seeds = Array.from({ length }, (_, index) => from + index);
  print(`parallel: ${length} programs in ${language}; again with --from ${from}`);
  let count = 0;
  const onVerdict = ({ seed, faults }: Verdict) => {
    if (faults.length > 0) print(`  seed ${seed}: ${faults[0]?.slice(0, 200)}`);
    if (++count % PROGRESS_PROGRAMS === 0) print(`  ${count} programs`);
  };
  const node = await NodeProcess.start();
  try {
    return conclude(await runCampaign({ node, language, seeds, patienceMs, onVerdict }));
  } finally {
    await node.dispose();
  }
}

function conclude(verdicts: readonly Verdict[]): number {
  const wrong = verdicts.filter(({ faults }) => faults.length > 0);
  wrong.sort((one, other) => one.ledger.entries.length - other.ledger.entries.length);
  for (const each of wrong.slice(0, SHOWN_MAX))
    print(`\n${each.description}\n${printHistory(each.ledger)}`);
  const rules = wrong.flatMap(({ faults }) => [...new Set(faults.map((it) => it.split(":")[0]))]);
  for (const [rule, calls] of Map.groupBy(rules, (it) => it))
    print(`${rule}: ${calls.length} calls`);
  return sumUp(verdicts.map(({ faults }) => faults.length === 0));
}

process.exitCode = await runMain(main);
