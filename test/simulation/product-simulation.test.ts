// Method: random runs of whole nodes under virtual time, each with about half of all features; see
// `ProductSimulation`. More seeds: `make sim KIND=product`.
import { expect, test } from "vitest";
import { Pairs } from "./product/pairs.ts";
import { ProductSimulation } from "./product/product-simulation.ts";

/** `make sim ARGS=--cover` prints new ones when the table of features has changed. */
const SEEDS = [1300, 2917, 393, 580, 2025, 227, 1694, 1957, 1061];

test("the seeds combine every pair of features", () => {
  const pairs = new Pairs();

  for (const seed of SEEDS) pairs.add(new ProductSimulation(seed).plan);

  expect(pairs.missing).toEqual([]);
});

test.each(SEEDS)("seed %i keeps its limits, and no call waits without a reason", async (seed) => {
  const { successes } = await new ProductSimulation(seed).run();

  expect(successes).toBeGreaterThan(0);
});
