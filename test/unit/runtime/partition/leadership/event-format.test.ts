import { expect, test } from "vitest";
import type { AttemptEvent } from "#core/model/index";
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
