// What streams cost one node, in plain calls and under several loads: `make streams-bench`.
import { parseArgs } from "node:util";
import { NodeProcess } from "#fixtures/node-process";
import { compareWithCalls } from "./ratios.ts";
import { LOADS, type Load, measureLoad } from "./token-loads.ts";

const { values: options } = parseArgs({
  options: {
    seconds: { type: "string", default: "5" },
    loads: { type: "string", default: Object.keys(LOADS).join(",") },
    rounds: { type: "string", default: "3" },
    profile: { type: "string" },
    help: { type: "boolean" },
  },
});

async function measureLoads(node: NodeProcess): Promise<void> {
  const loads: Readonly<Record<string, Load>> = LOADS;
  const results: Record<string, object> = {};
  for (const title of options.loads.split(",")) {
    const load = loads[title];
    if (load === undefined) throw new Error(`The loads are ${Object.keys(LOADS).join(", ")}`);
    results[title] = await measureLoad(node, title, load, Number(options.seconds));
  }
  console.table(results);
}

if (options.help === true) {
  console.log(`Usage: make streams-bench ARGS="…"
  --rounds N        rounds that compare tokens and answers with plain calls, or 0 (3)
  --loads A,B       loads for the table, or none (${options.loads})
  --seconds N       duration of each of them (5)
  --profile FOLDER  write a CPU profile of the node`);
} else {
  const profiles = options.profile && `--cpu-prof --cpu-prof-dir=${options.profile}`;
  const node = await NodeProcess.start({ settings: profiles ? { NODE_OPTIONS: profiles } : {} });
  try {
    if (Number(options.rounds) > 0) await compareWithCalls(node, Number(options.rounds));
    if (options.loads !== "none") await measureLoads(node);
    await node.end();
  } finally {
    await node.dispose();
  }
}
