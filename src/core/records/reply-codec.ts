/**
 * Stored form of a partition's replies. Field and case numbers are never reused; see the README.
 */

import {
  bool,
  type Codec,
  field,
  message,
  optional,
  repeated,
  string,
  stringEnum,
  uint,
  union,
  variant,
} from "#base/wire-codec";
import type {
  EndedRequest,
  OperationRefusal,
  PartitionReply,
  RememberedReply,
  ScheduleRefusal,
} from "#core/state-machine/index";
import { returnedBudgetCodec } from "./level-change-codec.ts";
import {
  failureCodec,
  invocationIdCodec,
  invocationResultCodec,
  optionalList,
  targetCodec,
} from "./model-codec.ts";
import { streamOutcomeCodec } from "./stream-codec.ts";

const refusalCodec: Codec<OperationRefusal> = union<OperationRefusal>({
  "not-running": variant(1, {}),
  "not-started": variant(2, {}),
  "still-running": variant(3, {}),
  "deployment-not-changeable": variant(4, {}),
  "deployment-not-found": variant(5, {}),
  "protocol-version-unsupported": variant(6, {
    version: field(1, uint),
    deploymentId: field(2, string),
    range: field(3, string),
  }),
  "input-not-available": variant(7, {}),
  "unsupported-restart": variant(8, {}),
  "incomplete-prefix": variant(9, {}),
  "index-out-of-range": variant(10, {}),
  "scope-required": variant(11, {}),
  "already-restarted": variant(12, {}),
});

const scheduleRefusalCodec: Codec<ScheduleRefusal> = stringEnum(
  "differs",
  "gone",
  "busy",
  "handler-unknown",
  "nothing-due",
  "upgrade-unfinished",
  "scope-required",
  "invalid-call",
);

export const partitionReplyCodec: Codec<PartitionReply> = union<PartitionReply>({
  result: variant(1, {
    invocationId: field(1, invocationIdCodec),
    target: optional(2, targetCodec),
    result: field(3, invocationResultCodec),
    expiresAtMs: optional(4, uint),
    isRefused: optional(5, bool),
  }),
  submitted: variant(2, {
    invocationId: field(1, invocationIdCodec),
    executionTimeMs: optional(2, uint),
    status: field(3, stringEnum("accepted", "previously-accepted")),
  }),
  "not-found": variant(3, {}),
  "not-completed": variant(4, {}),
  done: variant(5, {}),
  accepted: variant(6, {}),
  "already-completed": variant(7, {}),
  "not-completed-yet": variant(8, {}),
  restarted: variant(9, { newInvocationId: field(1, invocationIdCodec) }),
  refused: variant(10, { reason: field(1, refusalCodec) }),
  "schedule-refused": variant(11, { reason: field(1, scheduleRefusalCodec) }),
  "state-changed": variant(12, {}),
  ingested: variant(24, {
    takenCount: field(1, uint),
    highestOffset: optional(2, uint),
    resumeOffset: optional(3, uint),
    landmark: optional(4, string),
    streams: optionalList(5, string),
  }),
  fenced: variant(25, {}),
  "streams-written": variant(26, { outcomes: repeated(1, streamOutcomeCodec) }),
  "level-changed": variant(27, { budgets: repeated(1, returnedBudgetCodec) }),
  "level-unchanged": variant(28, {
    reason: field(1, stringEnum("not-closed", "no-budget", "nothing-spent")),
  }),
});

export const rememberedReplyCodec: Codec<RememberedReply> = message<RememberedReply>({
  deduplicationId: field(1, string),
  timeMs: field(2, uint),
  reply: field(3, partitionReplyCodec),
});

/**
 * A stored batch of client requests whose invocations have ended, in the order in which they ended.
 */
export interface StoredEndedRequests {
  /** The time at which the last of the invocations ended, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
  readonly requests: readonly EndedRequest[];
}

export const endedRequestsCodec: Codec<StoredEndedRequests> = message<StoredEndedRequests>({
  timeMs: field(1, uint),
  requests: repeated(
    2,
    message<EndedRequest>({
      invocationId: field(1, invocationIdCodec),
      submission: field(2, string),
      failure: optional(3, failureCodec),
    }),
  ),
});
