import { afterEach, expect, test, vi } from "vitest";
import { StepControl } from "#libraries/client/running-steps";
import { stub } from "../../stub.ts";

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test("a heartbeat that never ends does not hold up the later ones", async () => {
  vi.useFakeTimers({ now: 0 });
  const sentAtMs: number[] = [];
  const answer = new Response(null, { status: 204, headers: { "stet-attempt-state": "running" } });
  vi.stubGlobal("fetch", () =>
    sentAtMs.push(Date.now()) === 1 ? new Promise(() => undefined) : Promise.resolve(answer),
  );
  const request = {
    attemptCompletedSignal: new AbortController().signal,
    attemptHeaders: new Map([["stet-heartbeat", "token"]]),
  };
  const control = new StepControl(stub({ request: () => request }), "http://stet:8080");

  await control.run(0, async ({ heartbeat }) => {
    for (let second = 1; second <= 7; second++) {
      await vi.advanceTimersByTimeAsync(1_000);
      heartbeat();
    }
  });

  expect(sentAtMs).toEqual([2_000, 4_000, 6_000]);
});
