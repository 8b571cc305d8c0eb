import { expect, test } from "vitest";
import { CANCEL_SIGNAL, NOTIFICATION_TYPES } from "#core/model/index";
import { advanceAttempt } from "#runtime/invoker/attempt/advance";
import {
  type Attempt,
  type AttemptInputEvent,
  createAttempt,
} from "#runtime/invoker/attempt/attempt";
import { stub } from "../../../stub.ts";
import { entryOf } from "../fake-node.ts";

const CANCEL = Uint8Array.of(0x10, CANCEL_SIGNAL, 0x22, 0);
const HEADER_BYTES = 8;

function notification(
  entryIndex: number,
  type: number,
  body = new Uint8Array(2),
): AttemptInputEvent {
  return { kind: "notification", entryIndex, entry: entryOf(type, body, 0) };
}

const EVENTS = {
  ask: { kind: "suspension-wanted" },
  pause: { kind: "suspension-wanted", withholds: true },
  resume: { kind: "stop-withholding" },
  close: { kind: "close-request" },
  replayedResult: notification(1, NOTIFICATION_TYPES.call),
  replayedCancel: notification(1, NOTIFICATION_TYPES.signal, CANCEL),
  large: notification(2, NOTIFICATION_TYPES.sleep, new Uint8Array(64 * 1024 - HEADER_BYTES)),
  result: notification(3, NOTIFICATION_TYPES.call),
  cancel: notification(4, NOTIFICATION_TYPES.signal, CANCEL),
  ack: { kind: "command-durable", commandIndex: 1 },
} satisfies Record<string, AttemptInputEvent>;

test.each<[(keyof typeof EVENTS)[], string[], Partial<Attempt>]>([
  [["ask", "result"], ["write"], { suspension: "wanted", openCalls: 1, missesCancellation: false }],
  [["replayedResult", "large"], ["write"], { openCalls: 2 }],
  [["resume"], [], { suspension: undefined }],
  [["pause", "ask", "result"], [], { suspension: "withholding" }],
  [["pause", "large", "resume", "resume"], ["write"], { suspension: "wanted" }],
  [
    ["pause", "large", "result", "resume", "pause", "ack"],
    [],
    { suspension: "behind", withheld: undefined },
  ],
  [["pause", "large", "result", "cancel"], ["half-close"], { missesCancellation: true }],
  [["pause", "replayedCancel"], [], { suspension: "withholding" }],
  [["cancel"], ["write"], { suspension: undefined, missesCancellation: false }],
  [["close", "cancel"], ["half-close"], { missesCancellation: true }],
  [["pause", "cancel", "resume", "pause", "ack"], ["write", "write"], { suspension: "cancelled" }],
])("during a step, the events %j cause %j and leave %j", (names, actions, state) => {
  const step = { index: 1, type: 0, body: new Uint8Array(0) };
  const attempt = createAttempt(
    stub({ version: 7, knownEntries: 2, openCalls: 2 }),
    new Map([[1, step]]),
  );

  const caused = names.flatMap((name) => advanceAttempt(attempt, EVENTS[name]));

  expect([caused.map(({ kind }) => kind), attempt]).toMatchObject([actions, state]);
});
