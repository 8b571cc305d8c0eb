// Method: random runs of whole nodes under virtual time, always with the same seeds.
// `NodeSimulation` has the faults and the checks, and `make sim` runs more seeds.
import { describe, expect, test } from "vitest";

import { type NodeReport, NodeSimulation } from "./nodes/node-simulation.ts";

/** Each batch of seeds is a test, since the time limit of a test is meant to end only hangs. */
const BATCH_SEEDS = 21;
const FIRST_SEEDS = Array.from({ length: 5 }, (_, batch) => 1 + batch * BATCH_SEEDS);
/** So many seeds, of which one is run with two nodes per machine. */
const PAIRED_ONE_IN = 4;

describe("random runs of whole nodes", () => {
  test.for(FIRST_SEEDS)(
    "keep every promise to clients and handlers, from seed %i",
    async (first) => {
      const reports: NodeReport[] = [];
      for (let seed = first; seed < first + BATCH_SEEDS; seed++) reports.push(await run(seed));

      // The runs are worth something: whatever they are to show happens in the first few.
      const sum = (of: (report: NodeReport) => number): number =>
        reports.reduce((total, report) => total + of(report), 0);
      expect(sum(({ requests }) => requests)).toBeGreaterThan(20);
      expect(sum(({ replays }) => replays)).toBeGreaterThan(5);
      expect(sum(({ leaderships }) => leaderships)).toBeGreaterThan(5);
      expect(sum(({ entered }) => entered)).toBeGreaterThan(0);
    },
  );

  test("a seed replays exactly", async () => {
    expect(await run(3)).toEqual(await run(3));
    expect(await run(4)).toEqual(await run(4));
  });
});

async function run(seed: number): Promise<NodeReport> {
  const threads = seed % PAIRED_ONE_IN === 0 ? 2 : 1;
  try {
    return await new NodeSimulation(seed, { threads }).run();
  } catch (error) {
    const again = `Again, with a trace: make sim SEED=${seed} KIND=nodes ARGS="--threads ${threads}"`;
    throw new Error(`${(error as Error).message}\n${again}`, { cause: error });
  }
}
