import { expect, test, vi } from "vitest";
import { replayCalls } from "#runtime/replay-check/replay-calls";
import { stub } from "../../stub.ts";

test.each([
  [{}, false, 1],
  [{ is_declared: true }, true, 1],
  [{ is_declared: true }, false, 0],
  [{ kind: "running" }, true, 0],
  [{ service: "Other" }, true, 0],
])(
  "a dependent with %j, if schedules stay (%s), needs %i handlers",
  async (change, keepsSchedules, count) => {
    const findMissing = vi.fn();
    const needs = [
      { kind: "schedule", service: "Job", handler: "run", deployment: null, count: 1, ...change },
    ];

    await replayCalls(
      stub({
        ask: async () => [],
        target: { findMissing },
        services: ["Job"],
        count: 1,
        needs,
        keepsSchedules,
      }),
    );

    expect(findMissing).toHaveBeenCalledTimes(count);
  },
);
