import { expect, test } from "vitest";
import { Judge, NO_DEFECT } from "../../mutants/judge.ts";

const UNIT = "test/unit/a.test.ts";
const REAL = "test/integration/a.test.ts";

type Step = "passes" | "fails" | "hangs" | "fails early";

/** The runs with a defect take the steps in turn, and those without one take `control`. */
function judgeOf(steps: readonly Step[], control: Step): Judge {
  const left = [...steps];
  return new Judge(
    async ([file = ""], planted) => {
      const step = planted === NO_DEFECT ? control : left.shift();
      if (step === undefined) throw new Error("The judge has run a test once too often");
      const isReached = planted !== NO_DEFECT && step !== "fails early";
      if (step === "passes") return { passed: [file], failure: undefined, isReached };
      const failure = { file, reason: step, isAssertion: step !== "hangs" };
      return { passed: [], failure, isReached };
    },
    () => 10,
  );
}

test.for([
  [UNIT, ["fails"], true],
  [UNIT, ["passes"], false],
  [UNIT, ["hangs", "hangs"], true],
  [UNIT, ["hangs", "passes"], false],
  [UNIT, ["fails early", "fails early"], false],
  [UNIT, ["fails early", "fails"], true],
  [REAL, ["fails", "fails"], true],
  [REAL, ["fails", "passes"], false],
  [REAL, ["fails early", "fails", "passes"], false],
] as const)("%s that %j finds the defect: %s", async ([file, steps, isFound]) => {
  const { foundBy } = await judgeOf(steps, "passes").try(0, [file], Infinity);

  expect(foundBy?.file).toBe(isFound ? file : undefined);
});

test("a test that also fails without the defect finds nothing, and is reported", async () => {
  const judge = judgeOf(["fails"], "fails");

  const { foundBy, untried } = await judge.try(0, [UNIT], Infinity);

  expect([foundBy, untried, [...judge.broken]]).toEqual([undefined, [UNIT], [[UNIT, "fails"]]]);
});

test.for([
  [9, [REAL]],
  [10, []],
] as const)("at time 10, a deadline of %i leaves %j untried", async ([deadline, untried]) => {
  const verdict = await judgeOf(["passes", "passes"], "passes").try(0, [UNIT, REAL], deadline);

  expect(verdict).toEqual({ foundBy: undefined, isReached: true, untried });
});
