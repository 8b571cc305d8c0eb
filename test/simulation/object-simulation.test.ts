// Method: random runs of whole nodes under virtual time, in which objects are written, listed and
// left to expire; see `ObjectSimulation`. More seeds: `make sim KIND=objects`.
import { expect, test } from "vitest";
import { ObjectSimulation } from "./objects/object-simulation.ts";

test("lists show what was written, and nothing expires early", async () => {
  const { shown, expired } = await new ObjectSimulation(1).run();

  expect(Math.min(shown, expired)).toBeGreaterThan(0);
});
