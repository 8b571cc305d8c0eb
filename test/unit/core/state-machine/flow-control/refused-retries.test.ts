import { expect, test } from "vitest";
import { CANCELED, failureOf } from "#core/model/index";
import {
  enforceRefusal,
  refusalInPlaceOf,
  refuseRetry,
} from "#core/state-machine/flow-control/refused-retries";
import { stub } from "../../../stub.ts";
import { held, ID, OF_LIBRARY, oneCall, permit } from "./one-call.ts";

const STEP = { freesOnBackOff: true };
const REFUSAL = failureOf(429, "spent");
const budget = { level: "m", unit: "tokens", amount: 9, left: 4, per: "day", resetsAtMs: 0 };
const MESSAGE = { cause: "budget", message: "Spent", retryAfterMs: 1, budget };

test("the library learns which of its open permits are refused, and how much is left", () => {
  const [refused, other] = [held(1, "charge"), held(2, "run")];
  const permits = [permit("a", STEP), permit("earlier"), permit("far", { path: "n" })];
  const { turn, status, claims } = oneCall({
    status: { pin: OF_LIBRARY },
    claims: { tickets: [refused, other], permits, refusedPermits: { names: ["gone", "earlier"] } },
  });

  expect(refuseRetry(turn, { id: ID, status, held: refused }, stub(MESSAGE))).toBe("goes-on");

  expect(claims()).toMatchObject({
    tickets: [other],
    refusedPermits: {
      names: ["earlier", "a"],
      failure: { message: expect.stringContaining("4 left") },
      ending: { message: expect.not.stringContaining("left") },
    },
  });
});

test.each([
  ["its handler's limit", "signal", "run", { pin: OF_LIBRARY }, STEP],
  ["a permit without the library", "signal", "charge", {}, STEP],
  ["a permit for more than a step", "signal", "charge", { pin: OF_LIBRARY }, {}],
  ["a limit before its first step", "kill", "run", { journal: { commandCount: 1 } }, STEP],
])("a retry that is refused for %s ends by a %s", (_, kind, purpose, own, second) => {
  const permits = [permit("a", STEP), permit("b", second)];
  const { turn, status, claims } = oneCall({ status: own, claims: { permits } });

  expect(refuseRetry(turn, { id: ID, status, held: held(1, purpose) }, stub(MESSAGE))).toBe("ends");

  expect([turn.loopback, claims().refusal]).toMatchObject([
    [{ kind, targetId: ID }],
    { code: 429 },
  ]);
});

const CANCELLED = { refusal: REFUSAL };
const refusing = (...names: string[]) => ({
  permits: [permit("a"), permit("b")],
  refusedPermits: { names, ending: REFUSAL },
});

test.each([
  ["after its cancellation", CANCELLED, {}, ["kill"]],
  ["with a refused permit", refusing("gone", "a"), {}, ["signal"]],
  ["after it has released that permit", refusing("gone"), {}, []],
  ["without a refusal", {}, {}, []],
  ["in a step", CANCELLED, { cause: { documentedCode: "RT0007", relatedCommandType: "Run" } }, []],
  ["by its connection", CANCELLED, { cause: { documentedCode: "RT0010" } }, []],
  ["before its start", CANCELLED, { limits: { neverStarted: true } }, []],
  ["at its provider", CANCELLED, { limits: { word: "" } }, []],
  ["after a new entry", CANCELLED, { retry: { failuresSinceEntry: 1 } }, []],
  ["without counts", CANCELLED, { retry: undefined }, []],
])("a call that fails %s is ended only if it would run for free", (_, claims, change, sent) => {
  const { turn } = oneCall({ claims });

  enforceRefusal(
    turn,
    ID,
    stub({ cause: { documentedCode: "RT0007" }, retry: { failuresSinceEntry: 2 }, ...change }),
  );

  expect(turn.loopback.map(({ kind }) => kind)).toEqual(sent);
});

test.each([
  [CANCELLED, { kind: "failure", failure: CANCELED }, { kind: "failure", failure: REFUSAL }],
  [CANCELLED, { kind: "failure", failure: failureOf(500, "own") }, undefined],
  [CANCELLED, { kind: "success" }, undefined],
  [{}, { kind: "failure", failure: CANCELED }, undefined],
])("a refusal replaces only the cancellation that it has caused (%#)", (claims, result, shown) => {
  expect(refusalInPlaceOf(oneCall({ claims }).turn, ID, stub(result))).toEqual(shown);
});
