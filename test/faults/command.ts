/** What the commands of the campaigns share. */
import { randomInt } from "node:crypto";
import process from "node:process";
import { type ParseArgsOptionsConfig, parseArgs } from "node:util";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import type { CheckResult } from "./crash/checks.ts";

/** The option `--seed`, which is drawn unless it is given. */
export const SEED_OPTION = { type: "string", default: `${randomInt(0xffff_ffff)}` } as const;

/** Reads the flags. With `--help`, prints the help and ends the process. @throws UsageError */
export function readCommand<const Flags extends ParseArgsOptionsConfig>(
  help: string,
  flags: Flags,
) {
  const options: Flags = { ...flags, help: { type: "boolean" } };
  const { values } = readFlags(() => parseArgs({ options }));
  if (!Object.hasOwn(values, "help")) return values;
  process.stdout.write(help);
  process.exit(0);
}

/** Checks that a flag has one of the known values. @throws UsageError */
export function oneOf<Name extends string>(
  flag: string,
  text: string,
  names: readonly Name[],
): Name {
  const found = names.find((name) => name === text);
  if (found === undefined) throw new UsageError(`${flag} takes ${names.join(", ")}, not "${text}"`);
  return found;
}

export function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Prints the last line of a run, and returns its exit code. `true` is a check that holds. */
export function sumUp(checks: readonly (boolean | Pick<CheckResult, "violations">)[]): number {
  const failed = checks.filter((check) =>
    typeof check === "boolean" ? !check : check.violations.length > 0,
  ).length;
  print(`${checks.length - failed} passed, ${failed} failed`);
  return Math.min(1, failed);
}

/** Resolves with the exit code. A run that throws counts as one failure, and ends the process. */
export async function runMain(main: () => Promise<number>): Promise<number> {
  try {
    return await explainUsage(main);
  } catch (error) {
    console.error(error);
    print("0 passed, 1 failed");
    // Clients of the broken run may still be retrying, and would keep the process alive.
    process.exit(1);
  }
}
