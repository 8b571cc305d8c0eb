// The usual configuration, narrowed to the files that `test-run.ts` names, in their order.
import { appendFileSync, readFileSync } from "node:fs";
import { join, matchesGlob, relative } from "node:path";
import process from "node:process";
import { BaseSequencer, type Reporter, type TestSpecification } from "vitest/node";
import usual from "../vitest.config.ts";
import type { TestEvent } from "./test-run.ts";

interface Project {
  readonly test: { readonly include: string[]; readonly setupFiles?: string[] };
}

const root = join(import.meta.dirname, "../..");
const files = readFileSync(join(root, "chosen"), "utf8").split("\n");

function report(event: TestEvent): void {
  appendFileSync(join(root, "events"), `${JSON.stringify(event)}\n`);
}

class AsChosen extends BaseSequencer {
  override async sort(all: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => files.indexOf(relative(root, moduleId));
    return all.toSorted((left, right) => rank(left) - rank(right));
  }
}

const reporter: Reporter = {
  onTestModuleEnd(module) {
    const file = relative(root, module.moduleId);
    if (module.state() !== "failed") {
      const { duration, collectDuration } = module.diagnostic();
      return report({ type: "passed", file, seconds: (duration + collectDuration) / 1000 });
    }
    const [test] = module.children.allTests("failed");
    const [error] = test?.result().errors ?? module.errors();
    const reason = `${test?.name ?? "outside of any test"}: ${error?.message ?? "a hook fails"}`;
    report({ type: "failed", file, reason, isAssertion: error?.name === "AssertionError" });
  },
};

/** A reporter would learn of these errors only after the last file. */
function onUnhandledError(error: { message: string; VITEST_TEST_PATH?: string }): void {
  const { message, VITEST_TEST_PATH: path } = error;
  if (path === undefined) return;
  report({ type: "failed", file: relative(root, path), reason: message, isAssertion: false });
}

const projects = ((usual.test?.projects ?? []) as unknown as Project[]).flatMap(({ test }) => {
  const include = files.filter((file) =>
    test.include.some((each) => (each.includes("*") ? matchesGlob(file, each) : file === each)),
  );
  if (include.length === 0) return [];
  const setupFiles = ["test/mutants/setup.ts", ...(test.setupFiles ?? [])];
  return [{ extends: true, test: { ...test, include, setupFiles, maxWorkers: 1 } }];
});

// This process leads its own group. If the tool is killed, a test that spins must not stay behind.
setInterval(() => {
  if (String(process.ppid) !== process.env["MUTANTS_PID"]) process.kill(-process.pid, "SIGKILL");
}, 1000).unref();

export default {
  ...usual,
  test: {
    ...usual.test,
    projects,
    reporters: [reporter],
    sequence: { sequencer: AsChosen },
    onUnhandledError,
    bail: 1,
    cache: false,
  },
};
