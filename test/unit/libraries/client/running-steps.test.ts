import { once } from "node:events";
import { afterEach, expect, test, vi } from "vitest";
import { StepControl } from "#libraries/client/running-steps";
import { stub } from "../../stub.ts";

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

/** Runs a step that beats each second, and returns the warnings of its attempt. */
async function beatFor(seconds: number, fetch: typeof globalThis.fetch): Promise<string[]> {
  vi.useFakeTimers({ now: 0 });
  vi.stubGlobal("fetch", fetch);
  const warnings: string[] = [];
  const request = {
    attemptCompletedSignal: new AbortController().signal,
    attemptHeaders: new Map([["stet-heartbeat", "token"]]),
  };
  const console = { warn: (text: string) => warnings.push(text) };
  const control = new StepControl(stub({ request: () => request, console }), "http://stet:8080");
  await control.run(0, async ({ heartbeat }) => {
    for (let second = 1; second <= seconds; second++) {
      await vi.advanceTimersByTimeAsync(1_000);
      heartbeat();
    }
  });
  await vi.advanceTimersByTimeAsync(10_000);
  return warnings;
}

test.for([
  { answerMs: 3_000, sentAtSeconds: [2, 4, 6, 8, 10, 12] },
  { answerMs: 7_500, sentAtSeconds: [2, 4, 6, 10, 12] },
])("up to three heartbeats wait for their answers: %j", async ({ answerMs, sentAtSeconds }) => {
  const sent: number[] = [];
  const answer = new Response(null, { status: 204, headers: { "stet-attempt-state": "running" } });

  await beatFor(12, () => {
    sent.push(Date.now() / 1_000);
    return new Promise((resolve) => setTimeout(resolve, answerMs, answer));
  });

  expect(sent).toEqual(sentAtSeconds);
  expect(vi.getTimerCount()).toBe(0);
});

test.for([
  [2, []],
  [9, [expect.stringMatching(/^A heartbeat has failed.*status 503/)]],
] as const)("refused heartbeats warn once, while a step of %i s runs", async ([seconds, texts]) => {
  const refuse = () =>
    new Promise<Response>((resolve) => {
      setTimeout(resolve, 500, new Response(null, { status: 503 }));
    });

  expect(await beatFor(seconds, refuse)).toEqual(texts);
});

test("a heartbeat without an answer is given up after 4 s", async () => {
  const endedAtMs: number[] = [];

  const warnings = await beatFor(7, async (_, request) => {
    await once(request?.signal as AbortSignal, "abort");
    endedAtMs.push(Date.now());
    throw request?.signal?.reason;
  });

  expect(endedAtMs).toEqual([6_000, 8_000, 10_000]);
  expect(warnings).toEqual([expect.stringContaining("no answer")]);
});
