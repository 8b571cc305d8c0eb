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
} from "#base/wire-codec";
import type { InvocationId } from "#core/model/index";
import { invocationIdCodec } from "#core/records/model-codec";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import { attemptStatusCodec } from "../attempt-codec.ts";

/** Polls the leader of a partition for the changes since the last reply. */
export interface IndexWatchRequest {
  readonly partitionId: number;
  /** `session` of the last reply; empty in the first request. */
  readonly session: string;
  /** True if the caller has no replica, and so needs rows as well as attempts. */
  readonly wantsRows: boolean;
}

/** An attempt at the leader. `status` is undefined if the invoker no longer has the invocation. */
export interface WatchedAttempt {
  readonly invocationId: InvocationId;
  readonly status: InvocationAttemptStatus | undefined;
}

/** The leader's changes: attempt status, which replicas lack, and rows if they were requested. */
export interface IndexWatchReply {
  readonly session: string;
  /** True if a new session has begun, which invalidates everything in earlier replies. */
  readonly isNew: boolean;
  /**
   * The leader's applied log index when it began this reply. If the changes span several replies
   * (`isMore`), the index at the first of them.
   */
  readonly appliedIndex: number;
  readonly attempts: readonly WatchedAttempt[];
  /** Row changes, to be decoded with `readChanges`. */
  readonly rows: Uint8Array;
  /** True if more is pending, and the caller should poll again immediately. */
  readonly isMore: boolean;
}

export const indexWatchRequestCodec: Codec<IndexWatchRequest> = message<IndexWatchRequest>({
  partitionId: field(1, uint),
  session: field(2, string),
  wantsRows: field(3, bool),
});

export const indexWatchReplyCodec: Codec<IndexWatchReply> = message<IndexWatchReply>({
  session: field(1, string),
  isNew: field(2, bool),
  appliedIndex: field(3, uint),
  attempts: repeated(
    4,
    message<WatchedAttempt>({
      invocationId: field(1, invocationIdCodec),
      status: optional(2, attemptStatusCodec),
    }),
  ),
  rows: field(5, bytes),
  isMore: field(6, bool),
});
