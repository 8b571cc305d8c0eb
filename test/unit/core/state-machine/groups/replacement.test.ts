import { expect, test } from "vitest";
import type { AttemptEvent } from "#core/model/index";
import { cancelReplaced } from "#core/state-machine/groups/replacement";
import { groupedCall } from "#fixtures/grouped-calls";
import { failed, STARTED } from "#fixtures/limit-events";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { local, PIN } from "#fixtures/partition-commands";
import { oneCall } from "../flow-control/one-call.ts";

test.each([
  ["invoked", ["retry-now"]],
  ["suspended", []],
])("a replaced call that is %s gets the effects %j", (kind, effects) => {
  const { turn, status } = oneCall({ status: { kind }, metadata: { seat: {} }, isCancelled: true });

  cancelReplaced(turn, local("a"), status);

  expect(turn.effects.map((effect) => effect.kind)).toEqual(effects);
});

test("the refusal at which a replaced call is killed still closes its limit", async () => {
  const rules = [limitRule("m", { backOffOn: ["429"] })];
  const world = await LimitPartitions.open(rules, { isApart: false });
  await world.setRules(rules, { isolatesFailures: true });
  const { flow } = groupedCall(local("a"), { singleton: "replace" }, "1");
  for (const name of ["a", "b"]) await world.call(name, { ...flow, limit: "m" });
  await world.attempt("a", PIN, STARTED, failed());
  await world.pass(30_000);
  const event = failed({ word: "429" }) as Extract<AttemptEvent, { kind: "fail-attempt" }>;

  await world.attempt("a", { ...event, cause: { ...event.cause, documentedCode: "RT0007" } });

  expect([await world.calls.status(local("a")), world.started]).toEqual(["completed", ["a"]]);
  await world.pass(1_000);
  expect(world.started).toEqual(["a", "b"]);
});
