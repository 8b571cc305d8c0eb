/** Stored form of decoded journal commands. Field numbers are never reused. */

import {
  bool,
  bytes,
  type Codec,
  field,
  message,
  optional,
  repeated,
  string,
  uint,
  union,
  variant,
} from "#base/wire-codec";
import type { JournalCommand, PermitRequest, ResolvedCall } from "#core/model/index";
import { callFlowCodec, costAmountCodec } from "./flow-codec.ts";
import {
  headerCodec,
  invocationIdCodec,
  invocationResultCodec,
  notificationResultCodec,
  optionalList,
  releaseSideCodec,
  retentionCodec,
  signalIdCodec,
  targetCodec,
} from "./model-codec.ts";
import { builtInRequestCodec } from "./stream-codec.ts";

export const resolvedCallCodec: Codec<ResolvedCall> = message<ResolvedCall>({
  calleeId: field(1, invocationIdCodec),
  target: field(2, targetCodec),
  headers: repeated(3, headerCodec),
  payload: field(4, bytes),
  idempotencyKey: optional(5, string),
  limitKey: optional(6, string),
  retention: field(7, retentionCodec),
  traceParent: optional(8, string),
  flow: optional(9, callFlowCodec),
  side: optional(10, releaseSideCodec),
});

const permitRequestCodec = union<PermitRequest>({
  acquire: variant(1, {
    limit: field(1, string),
    cost: repeated(2, costAmountCodec),
    priority: optional(3, uint),
    maxWaitMs: optional(4, uint),
    freesOnBackOff: optional(5, bool),
  }),
  release: variant(2, { permit: field(1, string), used: repeated(2, costAmountCodec) }),
  invalid: variant(3, { problem: field(1, string) }),
});

const completionId = field(15, uint);
const attachFields = {
  targetId: field(1, invocationIdCodec),
  tenant: optional(2, string),
  completionId,
};

export const journalCommandCodec: Codec<JournalCommand> = union<JournalCommand>({
  "record-only": variant(1, {}),
  output: variant(2, {
    result: field(1, invocationResultCodec),
    used: optionalList(2, costAmountCodec),
  }),
  "get-lazy-state": variant(3, { key: field(1, string), completionId }),
  "get-lazy-state-keys": variant(4, { completionId }),
  "set-state": variant(5, { key: field(1, string), value: field(2, bytes) }),
  "clear-state": variant(6, { key: field(1, string) }),
  "clear-all-state": variant(7, {}),
  "get-promise": variant(8, { key: field(1, string), completionId }),
  "peek-promise": variant(9, { key: field(1, string), completionId }),
  "complete-promise": variant(10, {
    key: field(1, string),
    result: field(2, invocationResultCodec),
    completionId,
  }),
  sleep: variant(11, { wakeUpTimeMs: field(1, uint), completionId }),
  call: variant(12, {
    call: field(1, resolvedCallCodec),
    invocationIdCompletionId: field(2, uint),
    completionId,
  }),
  "one-way-call": variant(13, {
    call: field(1, resolvedCallCodec),
    invocationIdCompletionId: field(2, uint),
    invokeTimeMs: field(3, uint),
  }),
  "send-signal": variant(14, {
    targetId: field(1, invocationIdCodec),
    signal: field(2, signalIdCodec),
    result: field(3, notificationResultCodec),
    rerunTag: optional(4, uint),
    tenant: optional(5, string),
  }),
  "attach-invocation": variant(15, attachFields),
  "get-invocation-output": variant(16, attachFields),
  permit: variant(17, {
    request: field(1, permitRequestCodec),
    calleeId: field(2, invocationIdCodec),
    invocationIdCompletionId: field(3, uint),
    completionId: optional(15, uint),
  }),
  "built-in": variant(18, {
    request: field(1, builtInRequestCodec),
    calleeId: field(2, invocationIdCodec),
    invocationIdCompletionId: field(3, uint),
    completionId: optional(15, uint),
  }),
});

/**
 * Returns the payload of a journal command: a call's input, a state value or a successful result.
 * Undefined if it has none.
 */
export function journalCommandPayloadOf(command: JournalCommand): Uint8Array | undefined {
  if ("call" in command) return command.call.payload;
  if ("value" in command) return command.value;
  return "result" in command && command.result.kind === "success"
    ? command.result.value
    : undefined;
}

/** Returns a copy of the command with its value replaced. */
export function withJournalCommandPayload(
  command: JournalCommand,
  value: Uint8Array,
): JournalCommand {
  if ("call" in command) return { ...command, call: { ...command.call, payload: value } };
  if ("value" in command) return { ...command, value };
  return "result" in command ? { ...command, result: { kind: "success", value } } : command;
}
