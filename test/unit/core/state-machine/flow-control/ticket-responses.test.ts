import { expect, test } from "vitest";
import { ticketCollectorOf } from "#core/state-machine/flow-control/ticket-responses";
import { ASK, failed, STARTED, stepPermit } from "#fixtures/limit-events";
import { LimitPartitions } from "#fixtures/limit-partitions";
import { local, PIN } from "#fixtures/partition-commands";
import { stub } from "../../../stub.ts";

test("only a call that the invoker has asks as a retry", () => {
  const kinds = ["invoked", "paused", "suspended"];

  expect(kinds.filter((kind) => ticketCollectorOf(local("a"), stub({ kind })).isRetry)).toEqual([
    "invoked",
  ]);
});

test("a retry reserves each permit once, at its own limit", async () => {
  const world = await LimitPartitions.open([]);
  await world.call("a", undefined);
  await world.attempt("a", PIN, stepPermit(1, "m", 1), stepPermit(2, "n", 1));

  await world.attempt("a", STARTED, failed(), ASK);

  const claims = await world.calls.read(({ limits }) => limits.claims.get(local("a")));
  expect(claims?.reservations.map(({ path, permit }) => `${path} ${permit?.at(-1)}`)).toEqual([
    "m 1",
    "n 2",
  ]);
});
