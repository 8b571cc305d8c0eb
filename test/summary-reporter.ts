import process from "node:process";
import type { Reporter, SerializedError, TestCase, TestModule } from "vitest/node";

declare module "vitest" {
  /** What `integration/setup.ts` notes about a file. */
  interface TaskMeta {
    cpuSeconds?: number;
    leftRunning?: readonly string[];
  }
}

const REASON_MAX = 300;
const LOG_MAX = 600;
/** Quicker files are not worth a look. */
const SLOW_SECONDS_MIN = 5;

/**
 * Ends every run with a line for each failure and one plain line, `N passed, N failed`, for people
 * and for `.ci/run`. Before them come slow files, and files that have left something running,
 * which costs a new worker.
 *
 * A file that does not load and an error outside of any test count as one failure each; a skipped
 * test counts as neither and is named if there is one.
 */
export class SummaryReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], errors: readonly SerializedError[]): void {
    const count = { passed: 0, failed: errors.length, skipped: 0 };
    const failures = errors.map((error) => failure("outside of any test", error));
    for (const module of modules) {
      let testFailures = 0;
      for (const test of module.children.allTests()) {
        const { state } = test.result();
        if (state === "failed") {
          testFailures += 1;
          failures.push(failure(nameOf(test), test.result().errors?.[0]));
        }
        if (state === "passed" || state === "skipped") count[state] += 1;
      }
      const moduleFailed = module.state() === "failed" && testFailures === 0;
      if (moduleFailed) failures.push(failure(module.relativeModuleId, module.errors()[0]));
      count.failed += moduleFailed ? 1 : testFailures;
    }
    const skipped = count.skipped === 0 ? "" : `, ${count.skipped} skipped`;
    // After the other reporters, whose last lines are written in this turn.
    process.once("exit", () => {
      const lines = [
        ...modules.flatMap(leftLineOf),
        ...modules.flatMap(slowLineOf),
        ...failures,
      ].join("");
      process.stdout.write(`${lines}${count.passed} passed, ${count.failed} failed${skipped}\n`);
    });
  }
}

function slowLineOf(module: TestModule): string[] {
  const seconds = Math.round(module.diagnostic().duration / 1_000);
  if (seconds < SLOW_SECONDS_MIN) return [];
  const { cpuSeconds } = module.meta();
  const cpu = cpuSeconds === undefined ? "" : `, with ${cpuSeconds.toFixed(1)} s of CPU time`;
  return [`SLOW ${seconds} s ${module.relativeModuleId}${cpu}\n`];
}

function leftLineOf(module: TestModule): string[] {
  const { leftRunning } = module.meta();
  if (leftRunning === undefined) return [];
  return [`LEFT RUNNING ${module.relativeModuleId}: ${leftRunning.join(", ")}\n`];
}

function nameOf(test: TestCase): string {
  return `${test.module.relativeModuleId} > ${test.fullName}`;
}

function failure(where: string, error: { readonly message?: string } | undefined): string {
  const [reason = "", ...rest] = (error?.message ?? "").split("\n");
  // A reason that ends so introduces a log, whose end tells most.
  const log = reason.endsWith(":") ? ` ${rest.join(" ").trim().slice(-LOG_MAX)}` : "";
  return `FAILED ${where}: ${reason.slice(0, REASON_MAX)}${log}\n`;
}
