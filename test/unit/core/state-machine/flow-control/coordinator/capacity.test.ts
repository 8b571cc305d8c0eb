import { expect, test } from "vitest";
import {
  applyReportToCapacity,
  takeCapacity,
} from "#core/state-machine/flow-control/coordinator/capacity";
import { EMPTY_METER } from "#core/state-machine/flow-control/coordinator/meter";
import { limitLevelsWithRules } from "#core/state-machine/flow-control/levels";
import { tokens } from "#fixtures/limit-events";
import { stub } from "../../../../stub.ts";
import { ID, NOW_MS, oneCall } from "../one-call.ts";

const caller = { invocationId: ID, path: "m" };
const BACK_OFF = {
  sinceMs: 1,
  closedAtMs: 1,
  closedUntilMs: NOW_MS,
  delayMs: 1_000,
  width: 1,
  allowance: 0,
  lastGrantMs: 1,
  closedBy: caller,
};
const rejected = (word: string) => ({ outcome: { kind: "rejected", word } });
const PASSED = { outcome: { kind: "passed" } };

function backOffAfter(report: object, probeLevels: number, isFormat6 = false) {
  const { turn } = oneCall({ isFormat6 });
  turn.state.limits.meters.set("m", { ...EMPTY_METER, backOff: BACK_OFF });
  applyReportToCapacity(
    turn,
    stub({ path: "m", settlements: [], ...report }),
    stub({ ticket: caller, sinceMs: 2, probeLevels }),
  );
  return turn.state.limits.meters.get("m")?.backOff;
}

test.each([
  [rejected("429"), 0, { ignoredMs: NOW_MS }],
  [rejected("429"), 1, { ignoredMs: NOW_MS, allowance: 1 }],
  [rejected("other"), 0, {}],
  [rejected("other"), 1, { allowance: 1 }],
  [PASSED, 1, { width: 2, allowance: 2 }],
  [PASSED, 2, {}],
  [{ ends: true }, 1, { allowance: 1 }],
  [{}, 1, {}],
])(
  "the closing call's report %j, as a probe of the levels %i, changes %j",
  (report, bits, change) => {
    expect(backOffAfter(report, bits)).toEqual({ ...BACK_OFF, ...change });
  },
);

test("in format 6, the closing call closes its level again", () => {
  expect(backOffAfter(rejected("429"), 0, true)).toMatchObject({
    closedAtMs: NOW_MS,
    closedBy: undefined,
  });
});

test.each([
  [PASSED, { ticket: caller, probeLevels: 1 }],
  [rejected("429"), undefined],
])(
  "a late probe, or the report of an unknown ticket, leaves a level open (%#)",
  (report, granted) => {
    const { turn } = oneCall();

    applyReportToCapacity(
      turn,
      stub({ path: "m", settlements: [], ...report }),
      granted && stub(granted),
    );

    expect(turn.state.limits.meters.get("m")).toBeUndefined();
  },
);

test("a grant uses up the probe of a level that backs off", () => {
  const { turn } = oneCall();
  turn.state.limits.meters.set("m", { ...EMPTY_METER, backOff: { ...BACK_OFF, allowance: 1 } });

  takeCapacity(
    turn,
    stub({ ...caller, charge: tokens(1) }),
    limitLevelsWithRules(turn.state.rules(), "m"),
  );

  expect(turn.state.limits.meters.get("m")?.backOff).toEqual({ ...BACK_OFF, lastGrantMs: NOW_MS });
});
