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
import type { InvokerStatus } from "#runtime/invoker/index";
import { attemptStatusCodec } from "../attempt-codec.ts";

/** Asks the leader of a partition for what has changed since the last answer. */
export interface WatchRequest {
  readonly partitionId: number;
  /** `session` of the last answer; empty at first. */
  readonly session: string;
  /** Where the caller has no replica, it needs the rows as well. */
  readonly wantsRows: boolean;
}

/** An attempt at the leader; no status if the invoker has let go of it. */
export interface WatchedAttempt {
  readonly invocationId: InvocationId;
  readonly status: InvokerStatus | undefined;
}

/** What the leader knows better than a replica. */
export interface WatchReply {
  readonly session: string;
  /** Nothing that was told before counts: the leader tells from now on. */
  readonly isNew: boolean;
  /** Last record that the leader had applied when this round of answers began. */
  readonly appliedIndex: number;
  readonly attempts: readonly WatchedAttempt[];
  /** As `readChanges` reads them. */
  readonly rows: Uint8Array;
  /** Ask again at once. */
  readonly isMore: boolean;
}

export const watchRequestCodec: Codec<WatchRequest> = message<WatchRequest>({
  partitionId: field(1, uint),
  session: field(2, string),
  wantsRows: field(3, bool),
});

export const watchReplyCodec: Codec<WatchReply> = message<WatchReply>({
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
