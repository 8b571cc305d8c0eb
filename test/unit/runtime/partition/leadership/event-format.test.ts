import { expect, test } from "vitest";
import type { AttemptEvent } from "#core/model/index";
import { ASK } from "#fixtures/limit-events";
import { PIN, queuedFailure } from "#fixtures/partition-commands";
import { adaptEventsToFormat } from "#runtime/partition/leadership/event-format";
import { stub } from "../../../stub.ts";

test.each([
  [6, { retry: undefined }],
  [7, {}],
])("format %i stores a failure's retry only if all nodes can read it", (format, change) => {
  const failure = queuedFailure(5);

  expect(adaptEventsToFormat([PIN, failure], format)).toEqual([
    PIN,
    { ...failure, isOwnEvent: true, ...change },
  ]);
});

test.each([
  [3, {}],
  [4, { traceParent: "t" }],
])("format %i stores of a call's trace %j", (format, call) => {
  const eventOf = (it: object) => stub<AttemptEvent>({ kind: "command", command: { call: it } });

  expect(adaptEventsToFormat([eventOf({ traceParent: "t" })], format)).toEqual([eventOf(call)]);
});

test.each([
  [7, undefined],
  [8, true],
])("format %i charges for the steps that an attempt may have lost: %s", (format, isSet) => {
  const limits = { freesSlots: false, neverStarted: false, mayLackSteps: true };
  const failure = stub<AttemptEvent>({ kind: "fail-attempt", limits });
  const ask = { ...ASK, mayLackSteps: true };

  expect(adaptEventsToFormat([ask], format)).toEqual([{ ...ASK, mayLackSteps: isSet }]);
  expect(adaptEventsToFormat([PIN, failure], format)).toEqual([
    PIN,
    { ...failure, isOwnEvent: true, limits: { ...limits, mayLackSteps: isSet } },
  ]);
});

test.each([
  [7, undefined],
  [8, true],
])("format %i refunds a paused attempt that never started: %s", (format, neverStarted) => {
  const pause = { kind: "pause", cause: undefined, isAskedFor: true, neverStarted: true } as const;

  expect(adaptEventsToFormat([pause], format)).toEqual([{ ...pause, neverStarted }]);
});
