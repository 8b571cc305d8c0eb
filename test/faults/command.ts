/** What the commands of the campaigns share. */
import { randomInt } from "node:crypto";
import process from "node:process";
import { explainUsage } from "#fixtures/usage-error";
import type { CheckResult } from "./crash/checks.ts";

/** The option `--seed`, which is drawn unless it is given. */
export const SEED_OPTION = { type: "string", default: `${randomInt(0xffff_ffff)}` } as const;

export function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Prints the last line of a run, and returns its exit code. */
export function sumUp(checks: readonly Pick<CheckResult, "violations">[]): number {
  const failed = checks.filter(({ violations }) => violations.length > 0).length;
  print(`${checks.length - failed} passed, ${failed} failed`);
  return Math.min(1, failed);
}

/** Resolves with the exit code. A run that cannot go on counts as one failure. */
export async function runMain(main: () => Promise<number>): Promise<number> {
  try {
    return await explainUsage(main);
  } catch (error) {
    console.error(error);
    print("0 passed, 1 failed");
    return 1;
  }
}
