import process from "node:process";
import type {
  Reporter,
  SerializedError,
  TestCase,
  TestModule,
  TestSpecification,
  TestSuite,
} from "vitest/node";
import { closingLines } from "./fixtures/closing-lines.ts";

declare module "vitest" {
  interface TaskMeta {
    /** `integration/setup.ts` notes these two about a file. */
    cpuSeconds?: number;
    leftRunning?: readonly string[];
    /** Why a test is skipped, or all tests of a suite. `fixtures/skip.ts` sets it. */
    skipReason?: string;
  }
}

const REASON_MAX = 300;
const LOG_MAX = 600;
/** Quicker files are not worth a look. */
const SLOW_SECONDS_MIN = 5;
const NO_REASON = "It is skipped without a reason. Use skipWhen, or skip(condition, reason).";

/**
 * Ends every run with a line for each failure, the reasons for skipped tests, and one plain line,
 * `N passed, N failed, N skipped`, for people and for `.ci/run`. Before them come slow files, and
 * files that have left something running, which costs a new worker.
 *
 * These count as one failure each: a file that does not load, an error outside of any test, a test
 * that is skipped without a reason, and a run that has chosen no test.
 */
export class SummaryReporter implements Reporter {
  /** Whether the command chooses tests by name or line. Vitest marks all others as skipped. */
  #isNarrowed = false;

  onTestRunStart(files: readonly TestSpecification[]): void {
    this.#isNarrowed = files.some(
      ({ project, testLines = [] }) =>
        project.globalConfig.testNamePattern !== undefined || testLines.length > 0,
    );
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly SerializedError[]): void {
    let passed = 0;
    const failures = errors.map((error) => failure("outside of any test", error));
    const reasons: string[] = [];
    for (const module of modules) {
      const hasFailed = module.state() === "failed";
      const failuresBefore = failures.length;
      for (const test of module.children.allTests()) {
        const { state, errors: [error] = [] } = test.result();
        if (state === "passed") passed += 1;
        if (state === "failed") failures.push(failure(nameOf(test), error));
        if (state !== "skipped") continue;
        const reason = skipReasonOf(test);
        if (reason !== undefined) reasons.push(reason);
        else if (this.#isNarrowed) continue;
        else if (hasFailed) reasons.push("their file has failed");
        else failures.push(failure(nameOf(test), { message: NO_REASON }));
      }
      if (hasFailed && failures.length === failuresBefore) {
        const [error] = [module, ...module.children.allSuites()].flatMap((each) => each.errors());
        failures.push(failure(module.relativeModuleId, error));
      }
    }
    if (passed + failures.length === 0 && (this.#isNarrowed || reasons.length === 0)) {
      failures.push(failure("the run", { message: "No test that can run matches the command." }));
    }
    if (failures.length > 0) process.exitCode = 1;
    // After the other reporters, whose last lines are written in this turn.
    process.once("exit", () => {
      const lines = [...modules.flatMap(leftLineOf), ...modules.flatMap(slowLineOf), ...failures];
      const closing = closingLines({ passed, failed: failures.length }, reasons);
      process.stdout.write(`${lines.join("")}${closing}`);
    });
  }
}

function skipReasonOf(task: TestCase | TestSuite | TestModule): string | undefined {
  if (task.type === "module") return undefined;
  const result = task.type === "test" ? task.result() : undefined;
  const note = result?.state === "skipped" ? result.note : undefined;
  return note || task.meta().skipReason || skipReasonOf(task.parent);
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
