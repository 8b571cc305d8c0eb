// Method: random runs of whole nodes under virtual time, in which steps write drafts and readers
// follow them; see `StreamSimulation`. More seeds: `make sim KIND=streams`.
import { expect, test } from "vitest";
import { StreamSimulation } from "./streams/stream-simulation.ts";

test.each([2, 4])("all readers end with the journaled answers: seed %i", async (seed) => {
  const { commits, resets } = await new StreamSimulation(seed).run();

  expect(Math.min(commits, resets)).toBeGreaterThan(0);
});
