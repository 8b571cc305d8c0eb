import { describe, expect, test } from "vitest";
import { StepFilter } from "#api/ingress/guards/step-filter";
import type { EntryDetails } from "#core/journal/index";
import { COMMAND_TYPES, NOTIFICATION_TYPES } from "#core/model/index";
import { stub } from "../../../stub.ts";
import { failureWith, HIDDEN, handlers, ID, PRIVATE, PUBLIC, SIGNED } from "./support.ts";

const entryOf = (text: string, more = {}) =>
  stub<EntryDetails>({
    name: text,
    input: Buffer.from(`in ${text}`),
    result: Buffer.from(text),
    failure: failureWith(text),
    invocationId: ID,
    completionIds: [],
    ...more,
  });
const show = (owner: typeof PUBLIC, more = {}) =>
  new StepFilter(handlers).show(owner, COMMAND_TYPES.run, entryOf(SIGNED, more));
const EMPTY = { input: undefined, result: undefined, failure: undefined };

test.each([{}, EMPTY])("a public handler's step shows all but signed tokens (%#)", (more) => {
  expect(show(PUBLIC, more)).toEqual(entryOf(HIDDEN, more));
});

test.each([
  [{}, { omittedBytes: 17, failure: { code: 409, message: "The error is of a private handler" } }],
  [{ result: undefined, failure: undefined }, { omittedBytes: 20 }],
  [EMPTY, {}],
])("a private handler's step shows only its name, size and error code (%#)", (more, shown) => {
  expect(show(PRIVATE, more)).toEqual({ name: HIDDEN, completionIds: [], ...shown });
});

describe.each(["call", "callInvocationId", "attachInvocation", "getInvocationOutput"] as const)(
  "the notification %s",
  (type) => {
    test.each([
      [PUBLIC, true],
      [{ service: "Flow" }, true],
      [{ service: "stet.streams", handler: "append" }, true],
      [PRIVATE, false],
    ])("is shown once, and only after a visible call (%#)", (target, isShown) => {
      const filter = new StepFilter(handlers);
      const notify = (...completionIds: number[]) =>
        filter.show(PUBLIC, NOTIFICATION_TYPES[type], entryOf("a", { completionIds }));

      const call = filter.show(
        PUBLIC,
        COMMAND_TYPES.call,
        entryOf("a", { target, completionIds: [1, 2] }),
      );

      const shown = [call, notify(2), notify(2), notify(1, 3)].map(
        ({ result }) => result !== undefined,
      );
      expect(shown).toEqual([isShown, isShown, false, false]);
    });
  },
);
