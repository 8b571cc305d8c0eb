import { expect, test, vi } from "vitest";
import { callOf, command, local, requestId } from "#fixtures/partition-commands";
import { preloadReferencedRows } from "#runtime/partition/named-rows";
import { stub } from "../../stub.ts";

test.each([
  ["attempt-event", undefined, 1],
  ["attempt-event", requestId(1), 0],
  ["kill-invocation", undefined, 0],
])(
  "a callee counts as new only in a report that cannot be a repeat (%s, %j)",
  (kind, origin, count) => {
    const markFresh = vi.fn();
    const events = [
      command({
        kind: "call",
        call: callOf(local("b")),
        invocationIdCompletionId: 1,
        completionId: 2,
      }),
    ];

    void preloadReferencedRows(
      [{ record: stub({ command: { kind, events, requestId: origin } }) }],
      stub({ invocations: { markFresh, isLoaded: () => true } }),
    );

    expect(markFresh).toHaveBeenCalledTimes(count);
  },
);
