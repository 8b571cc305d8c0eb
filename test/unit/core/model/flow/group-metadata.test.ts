import { expect, test } from "vitest";
import { compileFlow, type FlowMetadataTexts } from "#core/model/flow/flow-metadata";

function compile(texts: FlowMetadataTexts, general: FlowMetadataTexts = {}, isWorkflowRun = false) {
  const problems: string[] = [];
  const flow = compileFlow(
    { name: "S", texts: general },
    { name: "h", texts, isWorkflowRun },
    (_, field, problem) => problems.push(`${field}: ${problem}`),
  );
  return { policy: flow?.group?.policy, problems };
}

test.each([
  [{ debounce: "5s" }, "debounce: its options are quiet, max-wait"],
  [{ debounce: "max-wait=5s" }, "debounce: it needs quiet"],
  [{ debounce: "quiet=5" }, "debounce: quiet must be a duration"],
  [{ debounce: "quiet=0s" }, "debounce: quiet must be a duration"],
  [{ debounce: "quiet=1s, quiet=2s" }, "debounce: it has quiet twice"],
  [{ batch: "max=10" }, "batch: a batch that is not full would never run"],
  [{ batch: "max=1001, max-wait=1s" }, "batch: max must be a whole number from 1 to 1000"],
  [{ singleton: "true" }, "singleton: write join, refuse, replace or next"],
  [{ singleton: "join", debounce: "quiet=1s" }, "singleton: it cannot go with stet.debounce"],
  [{ singleton: "join", group: "{key" }, "group: its braces do not match"],
  [{ group: "{key}" }, "group: it needs stet.debounce"],
])("%j is refused", (texts, problem) => {
  expect(compile(texts).problems).toEqual([expect.stringContaining(problem)]);
});

test("a workflow takes no batches", () => {
  const problems = [expect.stringContaining("a workflow runs once")];
  expect(compile({ batch: "quiet=1s" }, {}, true)).toEqual({ policy: undefined, problems });
});

test("what a handler says replaces what its service says", () => {
  const policy = { mode: "batch", itemsMax: 100, maxWaitMs: 2_000 };
  expect(compile({ batch: "max-wait = 2s" }, { singleton: "join" })).toEqual({
    policy,
    problems: [],
  });
});
