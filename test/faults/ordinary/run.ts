// `make ordinary`: what happens to a server every day, tried on real processes, and on the original
// beside them where it can do the same.

import process from "node:process";
import { isolateNetwork } from "#fixtures/loopback";
import { type Target, whyMissing } from "#fixtures/node-process";
import { UsageError } from "#fixtures/usage-error";
import { oneOf, print, readCommand, runMain, sumUp } from "../command.ts";
import { findScenarios, type NamedScenario, play } from "./play.ts";
import type { Outcome } from "./scenario.ts";

const HELP = `Usage: node test/faults/ordinary/run.ts [options]

Runs scenarios of ordinary load and ordinary mishaps against the built server, and against the
original where it can do the same. What the original does is printed and counts for nothing.

Options:
  --only NAME      scenarios whose name contains this; may be repeated
  --target WHICH   stet, original or both (default: both)
  --short          few and small instead of many and large, as with every change
  --list           print the scenarios and end
  --help           print this text

Exit code: 0 when every check of Stet holds, 1 otherwise, 2 on wrong usage.
`;

interface Options {
  readonly scenarios: readonly NamedScenario[];
  readonly targets: readonly Target[];
  readonly isShort: boolean;
}

async function main(): Promise<number> {
  const options = await readOptions();
  if (options === undefined) return 0;
  // The long form also runs the original's command line against Stet.
  if (options.targets.includes("original") || !options.isShort) await isolateNetwork();
  const outcomes: Outcome[] = [];
  for (const scenario of options.scenarios) {
    print(`${scenario.name}: ${scenario.says}`);
    for (const target of options.targets) {
      if (target === "original" && !scenario.isComparable) continue;
      const outcome = await play(scenario, { target, isShort: options.isShort });
      printOutcome(outcome);
      outcomes.push(outcome);
    }
  }
  const checks = outcomes.filter(({ target }) => target === "stet").flatMap((each) => each.checks);
  return sumUp(checks.map(({ isHeld }) => isHeld));
}

async function readOptions(): Promise<Options | undefined> {
  const values = readCommand(HELP, {
    only: { type: "string", multiple: true, default: [] },
    target: { type: "string", default: "both" },
    short: { type: "boolean", default: false },
    list: { type: "boolean", default: false },
  });
  const all = await findScenarios();
  if (values.list) {
    for (const { name, says } of all) print(`${name.padEnd(28)} ${says}`);
    return undefined;
  }
  const { only } = values;
  const scenarios = all.filter(
    ({ name }) => only.length === 0 || only.some((o) => name.includes(o)),
  );
  if (scenarios.length === 0) throw new UsageError(`No scenario is called ${only.join(" or ")}`);
  return { scenarios, targets: readTargets(values.target), isShort: values.short };
}

function readTargets(text: string): readonly Target[] {
  const choice = oneOf("--target", text, ["stet", "original", "both"]);
  const targets: readonly Target[] = choice === "both" ? ["stet", "original"] : [choice];
  for (const target of targets) {
    const reason = whyMissing(target);
    if (reason !== undefined) throw new UsageError(reason);
  }
  return targets;
}

function printOutcome({ target, checks, readings }: Outcome): void {
  for (const { what, isHeld, detail } of checks) {
    print(`  ${target.padEnd(8)} ${isHeld ? "yes" : "NO "} ${what}${isHeld ? "" : `: ${detail}`}`);
  }
  for (const { what, value, unit } of readings) {
    print(`  ${target.padEnd(8)}     ${what}: ${Number(value.toPrecision(3))} ${unit}`);
  }
}

process.exitCode = await runMain(main);
