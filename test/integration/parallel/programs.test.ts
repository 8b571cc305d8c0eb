// Ordinary async code is right in a handler. `judge.ts` has the rules. `make parallel` runs more.
import { afterAll, beforeAll, expect, test } from "vitest";
import { PATIENCE_MS } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";
import { runCampaign } from "./campaign.ts";
import { printHistory } from "./judge.ts";

let node: NodeProcess;

beforeAll(async () => {
  node = await NodeProcess.start();
});

afterAll(() => node.dispose());

test.concurrent.for([
  ["TypeScript", 160],
  ["Python", 90],
] as const)("%s runs %i programs of parallel work right", async ([language, length]) => {
  const seeds = Array.from({ length }, (_, seed) => seed);

  const verdicts = await runCampaign({ node, language, seeds, patienceMs: PATIENCE_MS });

  const wrong = verdicts.filter(({ faults }) => faults.length > 0);
  const [shortest] = wrong.toSorted((a, b) => a.ledger.entries.length - b.ledger.entries.length);
  const report = shortest && `${shortest.description}\n${printHistory(shortest.ledger)}\n`;
  expect(
    wrong.map(({ seed, faults }) => `Seed ${seed}: ${faults[0]}`),
    report,
  ).toEqual([]);
  expect(verdicts).toHaveLength(length);
});
