import { expect, test } from "vitest";
import { EMPTY_METER } from "#core/state-machine/flow-control/coordinator/meter";
import { findCostRefusal } from "#core/state-machine/flow-control/coordinator/refusals";
import { limitLevelsWithRules } from "#core/state-machine/flow-control/levels";
import { DAY_MS, daily, tokens } from "#fixtures/limit-events";
import { limitRule } from "#fixtures/limit-partitions";
import { stub } from "../../../../stub.ts";
import { oneCall } from "../one-call.ts";

test.each([
  ["new", undefined, 11, "cost"],
  ["new", undefined, 1, "budget"],
  ["again", true, 11, "budget"],
  ["again", undefined, 1, undefined],
  ["new", undefined, 0, undefined],
])(
  "a spent budget of 10 refuses a ticket (%s, retry: %s) of %i for its %s",
  (kind, isRetry, count, cause) => {
    const rule = limitRule("m", { budgets: daily(10), refusesWhenSpent: true });
    const { turn } = oneCall({ rule });
    turn.state.limits.meters.set("m", {
      ...EMPTY_METER,
      budgets: [{ unit: "tokens", per: "day", fromMs: 0, untilMs: DAY_MS, spent: 12 }],
    });

    expect(
      findCostRefusal(
        turn,
        stub({ kind, isRetry, charge: count ? tokens(count) : [] }),
        limitLevelsWithRules([rule], "m"),
      )?.cause,
    ).toBe(cause);
  },
);
