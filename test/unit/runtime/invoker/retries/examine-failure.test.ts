// By default, a step loses its connection.
import { expect, test } from "vitest";
import { attemptFailureOf, ENDED_EARLY } from "#runtime/invoker/attempt/failure-cause";
import { examineFailure } from "#runtime/invoker/retries/examine-failure";
import { stub } from "../../../stub.ts";

const ERROR = { documentedCode: "RT0007", errorCode: undefined };
const UNSENT = { hasHead: false, neverStarted: true };

function table(title: string, rows: [Record<string, unknown>, object][]): void {
  test.each(rows)(`${title}: %j`, ({ durationMs = 1_999, ...given }, expected) => {
    const stream = { hasHead: true, isInStep: true, errorCode: "CONNECTION_LOST" } as const;
    const cause = { ...attemptFailureOf("RT0010", "lost"), ...given };

    const failed = examineFailure(
      stub({ ...stream, ...given }),
      stub({ cause }),
      Number(durationMs),
    );

    expect(failed).toMatchObject(expected);
  });
}

table("a step is lost if it ran and the SDK said nothing", [
  [{}, { hasLostStep: true, idle: undefined }],
  [{ hasHead: false }, { hasLostStep: false }],
  [{ isInStep: false }, { hasLostStep: false }],
  [{ neverStarted: true }, { hasLostStep: false }],
  [{ gatewayStatus: 502 }, { hasLostStep: false }],
]);

table("the journal may lack a step unless the SDK has reported the failure", [
  [{ hasSdkHead: true, isInStep: false }, { mayLackSteps: true }],
  [{ hasHead: false, durationMs: 7_000 }, { mayLackSteps: true }],
  [{ gatewayStatus: 504, durationMs: 7_000 }, { mayLackSteps: true }],
  [{ hasHead: false }, { mayLackSteps: false }],
  [{ gatewayStatus: 502, durationMs: 6_999 }, { mayLackSteps: false }],
  [{ gatewayStatus: 503, durationMs: 10_000 }, { mayLackSteps: false }],
  [{ ...UNSENT, durationMs: 7_000 }, { mayLackSteps: false }],
  [{ ...ERROR, hasSdkHead: true, hasProgress: true }, { mayLackSteps: false }],
  [{ documentedCode: "RT0016", hasSdkHead: true }, { mayLackSteps: false }],
]);

test("the journal may lack a step if the response just ends", () => {
  const failed = examineFailure(stub({ hasSdkHead: true }), stub({ cause: ENDED_EARLY }), 5);

  expect(failed).toMatchObject({ mayLackSteps: true, idle: undefined });
});

table("no step has run before a mismatch, or before an early error outside steps", [
  [{ documentedCode: "RT0016" }, { idle: "mismatch", hasLostStep: false }],
  [ERROR, { idle: "before-steps" }],
  [{ ...ERROR, durationMs: 2_000 }, { idle: undefined }],
  [
    { ...ERROR, relatedCommandType: "Run" },
    { idle: undefined, hasLostStep: false },
  ],
  [{ ...ERROR, hasProgress: true }, { idle: undefined }],
]);

table("a failure has an origin, and may look like a crash", [
  [{}, { origin: "path", cut: "after-response" }],
  [{ errorCode: "STREAM_RESET", hasHead: false }, { cut: "before-response" }],
  [
    { errorCode: "CONNECT_FAILED", hasHead: false },
    { origin: "path", cut: "before-response" },
  ],
  [
    { errorCode: "CONNECT_FAILED", ...UNSENT },
    { origin: "connect", cut: undefined },
  ],
  [{ errorCode: "CONNECT_TIMEOUT", ...UNSENT }, { origin: "connect" }],
  [{ errorCode: "QUEUE_FULL", documentedCode: "RT0006", ...UNSENT }, { origin: "path" }],
  [{ hasFailedRead: true }, { origin: "node" }],
  [
    { ...ERROR, gatewayStatus: 502 },
    { origin: "path", cut: "at-proxy" },
  ],
  [
    { ...ERROR, gatewayStatus: 503 },
    { origin: "path", cut: undefined },
  ],
  [ERROR, { origin: "handler", cut: undefined }],
]);
