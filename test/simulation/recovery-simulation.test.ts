// Method: whole nodes under virtual time lose a majority while partitions move, and what an
// operator does about it is interrupted; see `RecoverySimulation`.
import { expect, test } from "vitest";

import { RecoverySimulation } from "./nodes/recovery-simulation.ts";

/** In seed 16, a replica is left that is about to join and has nothing yet. */
const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8, 9, 16, 120356543, 126759018];

test("what is left of a partition works again, however often its recovery is interrupted", async () => {
  let [recovered, interruptions] = [0, 0];
  for (const seed of SEEDS) {
    const report = await new RecoverySimulation(seed).run();
    recovered += report.recovered;
    interruptions += report.interruptions;
  }

  expect(recovered).toBeGreaterThan(SEEDS.length);
  expect(interruptions).toBeGreaterThan(SEEDS.length);
});

test.each([1, 2])(
  "the other partitions are recovered when one has just moved to the lost machines (seed %i)",
  async (seed) => {
    const { gone, recovered } = await new RecoverySimulation(seed).runAfterMove();

    expect(gone).toBe(1);
    expect(recovered).toBeGreaterThan(0);
  },
);
