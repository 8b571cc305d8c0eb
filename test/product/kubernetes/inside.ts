/** Starts Kubernetes and runs the scenarios. `run.ts` starts this inside the namespaces. */
import assert from "node:assert/strict";
import process from "node:process";
import { closingLines } from "#fixtures/closing-lines";
import { print, runMain } from "../../faults/command.ts";
import { startWorker } from "./calls/steps.ts";
import { importImages } from "./cluster/images.ts";
import { startContainerd, startKubernetes } from "./cluster/kubernetes.ts";
import { createNetwork } from "./cluster/network.ts";
import { LOGS } from "./folders.ts";
import { type Plan, type ScenarioName, SUMMARIES } from "./plan.ts";
import { compose } from "./scenarios/compose.ts";
import { guide } from "./scenarios/guide.ts";
import { hosts } from "./scenarios/hosts.ts";
import { restarts } from "./scenarios/restarts.ts";
import { rollouts } from "./scenarios/rollouts.ts";
import { scale } from "./scenarios/scale.ts";
import { threads } from "./scenarios/threads.ts";
import { upgrade } from "./scenarios/upgrade.ts";
import { secondsSince } from "./until.ts";

const SCENARIOS: Readonly<Record<ScenarioName, (plan: Plan) => Promise<void>>> = {
  hosts,
  threads,
  scale,
  restarts,
  rollouts,
  upgrade,
  guide,
  compose,
};

async function main(): Promise<number> {
  assert.equal(process.env["STET_TEST_INSIDE"], "1", "Run make kubernetes instead");
  const plan: Plan = JSON.parse(process.argv[2] ?? "");
  await createNetwork();
  await Promise.all([startContainerd(), startWorker()]);
  if (plan.scenarios.some((name) => name !== "compose")) {
    print("Starting Kubernetes");
    await Promise.all([importImages(plan), startKubernetes()]);
  }
  const counts = { passed: 0, failed: 0 };
  for (const name of plan.scenarios) {
    print(`${name}: ${SUMMARIES[name]}`);
    const startMs = performance.now();
    try {
      await SCENARIOS[name](plan);
      counts.passed += 1;
      print(`ok      ${name}, ${secondsSince(startMs)}`);
    } catch (error) {
      counts.failed += 1;
      const { suppressed = error } = error as { readonly suppressed?: unknown };
      print(`FAILED  ${name}, ${secondsSince(startMs)}: ${(suppressed as Error).message}`);
      print(`The logs are in ${LOGS}`);
    }
  }
  process.stdout.write(closingLines(counts, []));
  return Math.min(1, counts.failed);
}

process.exit(await runMain(main));
