import { expect, test } from "vitest";
import { acquire, stepPermit } from "#fixtures/limit-events";
import { LimitPartitions } from "#fixtures/limit-partitions";
import { local, PIN } from "#fixtures/partition-commands";
import { stub } from "../../../stub.ts";

test.each([
  ["2", true, stepPermit, true],
  ["2", true, acquire, undefined],
  ["2", false, stepPermit, undefined],
  [undefined, true, stepPermit, undefined],
])(
  "only the library's permit for a step begins as unused, from format 7 on (%#)",
  async (libraryOrder, isolatesFailures, ask, isUnused) => {
    const world = await LimitPartitions.open([]);
    await world.setRules([], { isolatesFailures });
    await world.call("a", undefined);

    await world.attempt("a", stub({ ...PIN, libraryOrder }), ask(1, "m", 1));

    expect(
      await world.calls.read(({ limits }) => limits.claims.get(local("a"))?.permits),
    ).toMatchObject([{ isUnused }]);
  },
);
