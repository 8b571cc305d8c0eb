// Method: the context is a stub, and `fetch` is a node that begins every draft.
import { expect, onTestFinished, test, vi } from "vitest";
import { runAlone, wait } from "#libraries/client/operation";
import { streamedStep } from "#libraries/client/streamed-step";
import { stub } from "../../stub.ts";

const START = "stet-attempt-start";

test.each([
  ["5000", 0, "5000"],
  ["5000", 2, "5002"],
  [undefined, 2, null],
])("in an attempt from %s, a step with %i failures begins as %s", async (start, failures, sent) => {
  const fetch = vi.fn(async (_url: string, _init: RequestInit) =>
    Response.json({ id: "1", path: "/draft" }),
  );
  vi.stubGlobal("fetch", fetch);
  onTestFinished(() => void vi.unstubAllGlobals());
  const request = {
    attemptHeaders: new Map([[START, start]]),
    attemptCompletedSignal: new AbortController().signal,
  };
  const step = {
    context: { request: () => request, genericCall: async () => ({ begin: "/begin" }) },
    ...{ stream: "a", name: "write", url: "http://node.invalid" },
    action: async () => "done",
    run: (_name: string, write: (failures: number) => Promise<unknown>) => wait(write(failures)),
  };

  const result = await runAlone(
    streamedStep<unknown, unknown>(stub(step), { reset: undefined, keep: undefined }),
  );

  expect([result, new Headers(fetch.mock.calls[0]?.[1].headers).get(START)]).toEqual([
    "done",
    sent,
  ]);
});
