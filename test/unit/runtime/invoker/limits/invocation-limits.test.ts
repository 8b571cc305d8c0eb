import { expect, test } from "vitest";
import { type AttemptEvent, failureOf } from "#core/model/index";
import { InvocationLimits } from "#runtime/invoker/limits/invocation-limits";
import { stub } from "../../../stub.ts";
import { activeWith, GRANT } from "../parts.ts";

test("a step's back-off error speaks for others only if it is the first since a success", () => {
  const limits = new InvocationLimits(activeWith(), stub({}));
  limits.take({ ...GRANT, backOffOn: ["429"] });
  const events = ["429", "broken", "429", "", "429"].map((text) =>
    stub<AttemptEvent>({
      kind: "run-completion",
      result: text ? { kind: "failure", failure: failureOf(500, text) } : { kind: "success" },
    }),
  );
  events.push({ kind: "end" });

  limits.markRejectedSteps(events, 0);

  const words = events.map((event) => "rejection" in event && event.rejection?.word);
  expect(words).toEqual(["429", false, "", false, "429", false]);
});
