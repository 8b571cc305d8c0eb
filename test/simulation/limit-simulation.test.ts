// Method: random runs of whole nodes under virtual time, in which handlers write down what they do
// under limits; see `LimitSimulation`. More seeds: `make sim KIND=limits`.
import { expect, test } from "vitest";

import { LimitSimulation } from "./limits/limit-simulation.ts";

test.each([
  ["rates, slots and budgets hold through faults", 13, "faults", 40],
  ["a leader that thaws starts nothing beyond the rate", 18, "thaws", 45],
  ["the backlog of a scope takes nothing of a limit that others share", 7, "crowd", 1],
])("%s", async (_name, seed, plot, answers) => {
  const report = await new LimitSimulation(seed).run();

  expect(report).toMatchObject({ plot, answers });
});
