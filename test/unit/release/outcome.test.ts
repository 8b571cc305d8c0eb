import { expect, test } from "vitest";
import { judgeRun } from "../../release/outcome.ts";

const FORKS = "SKIPPED 2: Stet's streams have no forks";

test.each([
  ["", "skipped", 'no line "N passed, N failed"'],
  ["5 passed, 0 failed", "passed", "5 passed"],
  [`${FORKS}\n5 passed, 0 failed, 2 skipped`, "passed", "5 passed"],
  [`${FORKS}\n5 passed, 0 failed, 3 skipped`, "skipped", "1 skipped"],
  ["SKIPPED 1: Go is missing\n5 passed, 0 failed, 1 skipped", "skipped", "Go is missing"],
  ["5 passed, 0 failed, 1 skipped\n7 passed, 0 failed", "skipped", "1 skipped"],
  ["0 passed, 0 failed\n7 passed, 0 failed", "skipped", "a part has run no check"],
  ["\u001b[31m5 passed, 1 failed\n7 passed, 0 failed", "failed", "5 passed, 1 failed"],
  ["seed 7, raft: lost\n5 passed, 1 failed", "failed", "5 passed, 1 failed: seed 7, raft: lost"],
])("a run that exits with 0 after %j has %s", (output, outcome, detail) => {
  expect(judgeRun(undefined, output)).toEqual({ outcome, detail });
});

test("a run with another exit code has failed, whatever it has counted", () => {
  const verdict = judgeRun("exit code 2", "5 passed, 0 failed\nFAILED  the clean-up");

  expect(verdict).toEqual({ outcome: "failed", detail: "exit code 2: the clean-up" });
});
