// Vitest runs this before each file of `unit/` and `simulation/`.
import process from "node:process";
import * as fc from "fast-check";
import { afterAll } from "vitest";
import { requireNoLostWakeUp } from "#fixtures/lost-wake-ups";
import { removeAccessFolder } from "../simulation/nodes/access-folder.ts";
import "../module-loading.ts";
import { cancelNodeTimers } from "../node-timers.ts";

// Property tests try the same cases in every run, so that only a change of the code can fail them.
const seed = process.env["PROPERTY_SEED"] ?? "1";
if (!/^(new|-?\d+)$/.test(seed)) {
  throw new Error(`PROPERTY_SEED is "${seed}". Set it to a whole number or to "new".`);
}
// Without a seed, fast-check draws one for each property. It prints the seed of one that fails.
if (seed !== "new") fc.configureGlobal({ seed: Number(seed) });

afterAll(requireNoLostWakeUp);
afterAll(removeAccessFolder);
// A timer that renews itself would end up among the fake timers of a later file.
afterAll(cancelNodeTimers);
