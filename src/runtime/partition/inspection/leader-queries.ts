/**
 * Lists all queries to leaders. Add a new query to this list, and send it with
 * `PartitionRouter.ask`.
 */

import { bool, bytes, field, message, optional, repeated, string, uint } from "#base/wire-codec";
import type { InvocationId } from "#core/model/index";
import { invocationIdCodec } from "#core/records/model-codec";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import { attemptStatusCodec } from "../attempt-codec.ts";
import { PROGRESS_QUERY } from "../progress/progress-query.ts";
import {
  type IndexWatchReply,
  type IndexWatchRequest,
  indexWatchReplyCodec,
  indexWatchRequestCodec,
} from "../sql-index-feed/watch-codec.ts";
import { type InspectionRequest, runInspector } from "./inspectors.ts";
import type { LeaderQuery, PartitionQueryRequest } from "./leader-query.ts";
import { SIGNED_LINK_QUERY } from "./link-query.ts";
import { ROWS_QUERY } from "./rows-query.ts";
import { STREAM_QUERY } from "./stream-query.ts";

/** Returns the attempt status from the leader's invoker, in the order of the requested ids. */
export const ATTEMPTS_QUERY: LeaderQuery<
  PartitionQueryRequest & { readonly invocationIds: readonly InvocationId[] },
  { readonly attempts: readonly { readonly attempt: InvocationAttemptStatus | undefined }[] }
> = {
  service: "partition.attempts",
  request: message({ partitionId: field(1, uint), invocationIds: repeated(2, invocationIdCodec) }),
  answer: message({
    attempts: repeated(1, message({ attempt: optional(1, attemptStatusCodec) })),
  }),
  find: async ({ invocationIds }, { node }) => ({
    attempts: invocationIds.map((id) => ({ attempt: node.attemptOf(id) })),
  }),
};

/**
 * Returns the scopes of a partition's keyed instances. `isKnown` is false if there are too many.
 */
export const SCOPES_QUERY: LeaderQuery<
  PartitionQueryRequest,
  { readonly isKnown: boolean; readonly scopes: readonly string[] }
> = {
  service: "partition.scopes",
  request: message({ partitionId: field(1, uint) }),
  answer: message({ isKnown: field(1, bool), scopes: repeated(2, string) }),
  async find(_request, { processor, node }) {
    const scopes = await processor.store.scopes(() => node.flush());
    return { isKnown: scopes !== undefined, scopes: [...(scopes ?? [])] };
  },
};

/**
 * Polls a partition's changes for another node's SQL index. Returns the changes since the last
 * poll, or undefined if the caller is the leader itself.
 */
export const INDEX_WATCH_QUERY: LeaderQuery<IndexWatchRequest, IndexWatchReply | undefined> = {
  service: "partition.watch",
  request: indexWatchRequestCodec,
  // The cast is safe: the query returns undefined only to a caller on the same node, so the codec
  // never has to encode that.
  answer: indexWatchReplyCodec as LeaderQuery<
    IndexWatchRequest,
    IndexWatchReply | undefined
  >["answer"],
  find: async (request, { node, callerNodeId }) =>
    callerNodeId === node.nodeId ? undefined : node.watches.answer(callerNodeId, request),
};

/** Runs one of the inspectors. */
export const INSPECTION_QUERY: LeaderQuery<
  InspectionRequest,
  { readonly answer: Uint8Array | undefined }
> = {
  service: "partition.inspection",
  request: message({
    partitionId: field(1, uint),
    name: field(2, string),
    request: field(3, {
      wireType: 2,
      write: (writer, value: unknown) => writer.writeString(JSON.stringify(value)),
      read: (reader): unknown => JSON.parse(reader.readString()),
    }),
  }),
  answer: message({ answer: optional(1, bytes) }),
  find: runInspector,
};

export const LEADER_QUERIES: readonly LeaderQuery<PartitionQueryRequest, unknown>[] = [
  ATTEMPTS_QUERY,
  INSPECTION_QUERY,
  SIGNED_LINK_QUERY,
  PROGRESS_QUERY,
  ROWS_QUERY,
  SCOPES_QUERY,
  STREAM_QUERY,
  INDEX_WATCH_QUERY,
];

export { PROGRESS_QUERY };
