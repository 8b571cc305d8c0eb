import { expect, test } from "vitest";
import {
  type LevelChange,
  planLevelChange,
} from "#core/state-machine/flow-control/coordinator/change-level";
import { EMPTY_METER } from "#core/state-machine/flow-control/coordinator/meter";
import { DAY_MS, daily } from "#fixtures/limit-events";
import { limitRule } from "#fixtures/limit-partitions";
import { NOW_MS, oneCall } from "../one-call.ts";

const rule = limitRule("m/a", {
  budgets: [...daily(100), { unit: "calls", count: 5, per: "day", offsets: [] }],
  backOffOn: ["429"],
});
const USE = { unit: "tokens", per: "day", fromMs: 5, untilMs: DAY_MS, spent: 10 };

function plan(meter: object, change: LevelChange) {
  const { turn } = oneCall({ rule });
  turn.state.limits.meters.set("m/a", { ...EMPTY_METER, ...meter });
  return planLevelChange(turn, { path: "m/a", change });
}

test.each([
  [undefined, "level-unchanged"],
  [1_024, "level-unchanged"],
  [512, "level-changed"],
])("opening a level with a back-off of the width %s gives %s", (width, kind) => {
  const backOff = width && { width, closedUntilMs: NOW_MS };

  expect(plan({ backOff }, { kind: "open" }).answer.kind).toBe(kind);
});

test.each([
  [9, {}, 9, { spent: 1 }],
  [11, {}, 10, { spent: 0, fromMs: NOW_MS }],
  [undefined, { spent: 1 }, 1, { spent: 0, fromMs: NOW_MS }],
  [10, { fromMs: NOW_MS + 9 }, 10, { spent: 0, fromMs: NOW_MS + 9 }],
  [0, { fromMs: 2 * DAY_MS, untilMs: 3 * DAY_MS }, 0, { spent: 10, fromMs: NOW_MS }],
])("giving %s tokens back to a count with %j returns %i", (count, before, given, after) => {
  const amount = count === undefined ? undefined : { unit: "tokens", count };

  const { answer, meter } = plan(
    { budgets: [{ ...USE, ...before }] },
    { kind: "give-back", amount },
  );

  expect(answer).toHaveProperty("budgets.0", {
    unit: "tokens",
    count: 100,
    per: "day",
    given,
    spent: after.spent,
  });
  expect(meter?.budgets[0]).toEqual({ ...USE, ...after });
});

test("a count that gets nothing back does not start anew", () => {
  const unspent = { ...USE, unit: "calls", spent: 0 };

  expect(plan({ budgets: [USE, unspent] }, { kind: "give-back" }).meter?.budgets[1]).toEqual(
    unspent,
  );
});

test.each([
  ["calls", "nothing-spent", 5],
  ["images", "no-budget", 5],
  ["images", "no-budget", DAY_MS],
])("giving %s back changes nothing: %s (%#)", (unit, reason, fromMs) => {
  const change = { kind: "give-back", amount: { unit, count: 1 } } as const;

  expect(plan({ budgets: [{ ...USE, fromMs }] }, change)).toEqual({
    answer: { kind: "level-unchanged", reason },
  });
});
