// A short run of `make upgrade` between equal builds: nodes under load restart one after the other.
// Needs the built server.
import { expect, test } from "vitest";
import { runUpgrade } from "../../faults/upgrade/rolling-upgrade.ts";

/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 300_000;
/** CI makes the same choices in every run; `make upgrade` draws new ones. */
const SEED = 1;

test("clients of a cluster whose nodes restart one after the other see no error", {
  timeout: TIMEOUT_MS,
}, async () => {
  const again = `--from same --one-way --clients 6 --partitions 4 --seed ${SEED}`;
  const lines = [`again with: node test/faults/upgrade/run.ts ${again}`];

  const { checks, restarts } = await runUpgrade({
    seed: SEED,
    clientCount: 6,
    partitionCount: 4,
    oldBuild: undefined,
    goesBack: false,
    isPaced: true,
    onProgress: (line) => lines.push(line),
  });

  const violations = checks.flatMap(({ name, violations }) =>
    violations.map((violation) => `${name}: ${violation}`),
  );
  // The summary of a run shows the first line of a message, so that names the violations.
  const summary = violations.join("; ").replaceAll(/\s+/g, " ");
  expect(violations, [summary, ...lines].join("\n")).toEqual([]);
  expect(restarts).toBe(3);
});
