// Method: random runs of whole nodes under virtual time, in which steps write drafts and readers
// follow them; see `StreamSimulation`. More seeds: `make sim KIND=streams`.
import { expect, test } from "vitest";
import { StreamSimulation } from "./streams/stream-simulation.ts";

test("all readers end with the journaled answers", async () => {
  const { commits, resets } = await new StreamSimulation(2).run();

  expect(Math.min(commits, resets)).toBeGreaterThan(0);
});
