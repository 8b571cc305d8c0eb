// What a command counts decides how long large values wait, and what may wait beside them. It is
// what the record takes in the log, but for the few hundred bytes around the values.
import { expect, test } from "vitest";
import type { AttemptEvent, NotificationResult } from "#core/model/index";
import { encodeRecord } from "#core/records/command-codec";
import { forEachInvocationToPrefetch, payloadBytesOf } from "#core/records/command-kinds";
import type { Command, OutboxMessage } from "#core/state-machine/index";
import {
  anyOf,
  callOf,
  command,
  invoke,
  local,
  output,
  run,
  runResult,
} from "#fixtures/partition-commands";
import { stub } from "../../stub.ts";

const TEXT = "x".repeat(50_000);
const VALUE = new Uint8Array(TEXT.length);
const SUCCESS = { kind: "success", value: VALUE } as const;
const AROUND_BYTES = 600;
const id = local("one");
const other = local("other");
const called = { ...callOf(other), payload: VALUE };
const issued = { call: called, invocationIdCompletionId: 1 };

const events: Record<string, AttemptEvent> = {
  pin: { kind: "pin", deploymentId: "dp_1" as never, protocolVersion: 7 },
  "the body of a step": { ...run(1), body: VALUE } as AttemptEvent,
  "the result of a step": runResult(1, TEXT),
  output: output(TEXT),
  "a value of the state": command({ kind: "set-state", key: "key", value: VALUE }),
  "a call": command({ kind: "call", ...issued, completionId: 2 }),
  "a send": command({ kind: "one-way-call", ...issued, invokeTimeMs: 0 }),
  "a signal": command({ kind: "send-signal", targetId: other, signal: 17, result: SUCCESS }),
  "a promise": command({ kind: "complete-promise", key: "key", completionId: 1, result: SUCCESS }),
  suspension: { kind: "suspend", future: anyOf([1]), recordEvent: true },
  end: { kind: "end" },
};

const sent: Record<string, OutboxMessage> = {
  "a call": { kind: "invoke", request: invoke(other, { payload: VALUE }).request, sink: undefined },
  "a result": {
    kind: "complete",
    targetId: other,
    completionId: 1,
    notificationType: 0x800d,
    result: SUCCESS as NotificationResult,
    incarnation: 1,
  },
  "a signal": { kind: "signal", targetId: other, signal: "go", result: SUCCESS },
};

const commands: [what: string, command: Command][] = [
  ["a request", invoke(id, { payload: VALUE })],
  ...Object.entries(events).map(([what, event]): [string, Command] => [
    `an attempt with ${what}`,
    { kind: "attempt-event", invocationId: id, token: 1, events: [event, event] },
  ]),
  ...Object.entries(sent).map(([what, message]): [string, Command] => [
    `a message with ${what}`,
    { kind: "deliver", producer: 1, items: [{ sequence: 1, message }] } as Command,
  ]),
];

test.each(commands)("%s counts what its record takes", (_what, each) => {
  const record = { timeMs: 1, command: each };
  // As long as earlier builds may read it, a value stands beside the body that it came in.
  const { length } = encodeRecord(record, 0, 0);
  expect(Math.abs(length - payloadBytesOf(each))).toBeLessThan(AROUND_BYTES);
});

test.each([
  { kind: "renew-retries", retries: [{ invocationId: "a" }, { invocationId: "b" }] },
  { kind: "sweep-timers", timers: [{ invocationId: "a" }, { invocationId: "b" }] },
  { kind: "rewind-times", retries: ["a"], leases: ["b"] },
])("the rows of $kind are read ahead", (given) => {
  const ids: string[] = [];

  forEachInvocationToPrefetch(stub(given), (id) => ids.push(id));

  expect(ids).toEqual(["a", "b"]);
});
