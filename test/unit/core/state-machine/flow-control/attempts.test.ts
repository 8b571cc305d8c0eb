import { expect, test } from "vitest";
import {
  applyAnnouncedStep,
  applyFailedAttemptToLimits,
} from "#core/state-machine/flow-control/attempts";
import { tokens } from "#fixtures/limit-events";
import { stub } from "../../../stub.ts";
import { held, ID, OF_LIBRARY, oneCall, permit } from "./one-call.ts";

const claims = {
  permits: [permit("step", { freesOnBackOff: true }), permit("plain")],
  tickets: [held(1, "permit", { permit: "step" }), held(2, "permit", { permit: "plain" })],
};
const NOTE = { freesSlots: false, neverStarted: false };

test.each([
  [undefined, undefined, true],
  ["handler", undefined, true],
  ["none", undefined, true],
  ["plain", undefined, true],
  ["unknown", OF_LIBRARY, false],
  ["steps", OF_LIBRARY, true],
  ["steps", {}, false],
  ["steps", undefined, false],
])("a report about %s under the pin %j is believed: %s", (concerns, pin, isBelieved) => {
  const { turn, status } = oneCall({ claims });
  const limits = { ...NOTE, word: "429", concerns };

  const report = applyFailedAttemptToLimits(turn, stub({ id: ID, status, pin }), stub({ limits }));

  expect(report).toEqual(isBelieved ? limits : NOTE);
});

test.each([
  ["a short back-off", false, { rejectionCount: 1 }, false, 2],
  ["a long back-off", true, undefined, false, 1],
  ["a provider's refusal", true, { rejectionCount: 1 }, false, 0],
  ["a provider's refusal in format 6", true, { rejectionCount: 1 }, true, 1],
])("%s frees the permits that it may", (_, freesSlots, retry, isFormat6, keptCount) => {
  const call = oneCall({ claims, isFormat6 });

  applyFailedAttemptToLimits(
    call.turn,
    stub({ id: ID, status: call.status }),
    stub({ limits: { ...NOTE, freesSlots }, retry }),
  );

  expect(call.claims().tickets).toHaveLength(keptCount);
});

test.each([
  [tokens(1), 1],
  [[], undefined],
])("a step uses the granted permits, and is billable with a cost (%j)", (cost, count) => {
  const pending = permit("b", { isUnused: true, completionId: 3 });
  const permits = [permit("a", { isUnused: true }), pending];
  const call = oneCall({ claims: { permits }, metadata: { flow: { cost } } });

  applyAnnouncedStep(call.turn, { id: ID, status: call.status });

  expect([call.claims().permits, call.claims().billableSteps]).toEqual([
    [permit("a"), pending],
    count,
  ]);
});
