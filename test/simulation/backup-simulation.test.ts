// Method: a random run of whole nodes under virtual time, restored at random moments; see
// `BackupSimulation`. More, with 100 moments each: `make sim KIND=backups`.
import { expect, test } from "vitest";

import { BackupSimulation } from "./nodes/backup-simulation.ts";

test("every restored moment balances, has what was acknowledged, and repeats nothing", async () => {
  const { cuts, unfinished } = await new BackupSimulation(2, { cuts: 20 }).run();

  expect([cuts, unfinished]).toEqual([20, 20]);
}, 120_000);
