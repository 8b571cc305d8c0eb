// Method: random runs of whole nodes under virtual time, in which handlers write down what they do
// under limits; see `LimitSimulation`. More seeds: `make sim KIND=limits`.
import { expect, test } from "vitest";

import { LimitSimulation } from "./limits/limit-simulation.ts";

test.each([
  ["rates, slots and budgets hold through faults", 6, "faults"],
  ["a leader that thaws starts nothing beyond the rate", 2, "thaws"],
])("%s", async (_name, seed, plot) => {
  const report = await new LimitSimulation(seed).run();

  expect(report.plot).toBe(plot);
  expect(report.answers).toBeGreaterThanOrEqual(40);
});
