/**
 * The messages that nodes exchange about partitions. Field numbers are never reused; see the
 * README.
 */

import { ByteReader } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import {
  bool,
  bytes,
  type Codec,
  encodeTagged,
  field,
  message,
  optional,
  pair,
  repeated,
  string,
  stringEnum,
  uint,
  union,
  variant,
} from "#base/wire-codec";
import { hasCode, ServerError } from "#core/errors/index";
import { auditBatchFields } from "#core/records/audit-codec";
import { configureChangesFields, moveChangeSinkFields } from "#core/records/change-codec";
import {
  attemptReportFields,
  deliverCommandCodec,
  operatorStepResultCodec,
} from "#core/records/command-codec";
import { importBatchFields } from "#core/records/import-codec";
import { levelChangeFields } from "#core/records/level-change-codec";
import {
  deploymentIdCodec,
  invocationIdCodec,
  invocationRequestCodec,
  invocationResultCodec,
  notificationResultCodec,
  signalIdCodec,
} from "#core/records/model-codec";
import { ingestBatchFields, producerListFields } from "#core/records/producer-codec";
import { workflowInstanceCodec } from "#core/records/row-codec";
import { scheduleDefinitionCodec } from "#core/records/schedule-codec";
import { streamBatchFields } from "#core/records/stream-codec";
import type { CommandOf } from "#core/state-machine/index";
import type { DeploymentChoice, PartitionRequest, ScheduleRequest } from "../client.ts";

/**
 * Names of the RPC services that every node with partitions offers, besides those in
 * `LEADER_QUERIES`.
 */
export const PARTITION_SERVICES = {
  request: "partition.request",
  deliver: "partition.deliver",
  digest: "partition.digest",
  quarantine: "partition.quarantine",
} as const;

/** A request that is forwarded to the leader of a partition. */
export interface ForwardedRequest {
  readonly partitionId: number;
  readonly deduplicationId: string | undefined;
  readonly request: PartitionRequest;
}

/** A batch of outbox messages, addressed to the leader of the receiving partition `partitionId`. */
export interface OutboxDelivery {
  readonly partitionId: number;
  readonly command: CommandOf<"deliver">;
}

/** The response to a delivery. If `isApplied` is false, the messages may or may not be applied. */
export interface OutboxDeliveryResponse {
  readonly isApplied: boolean;
  /**
   * Number of the receiving partition's latest backup cut (a consistent point across partitions).
   */
  readonly cut?: number | undefined;
}

/** Identifies the state of a partition at one log index. */
export interface DigestRequest {
  readonly partitionId: number;
  readonly index: number;
}

/**
 * A replica's digest at the requested log index. It is undefined if the replica has not computed
 * one there, or no longer keeps it.
 */
export interface DigestReply {
  readonly digest: string | undefined;
  /**
   * Software version of the replica. Rows written by another version may differ and still be
   * correct.
   */
  readonly build: string | undefined;
  /** The time that the replica's node needs before it reads more. Version 0.6.0 gives none. */
  readonly restMs: number | undefined;
}

const deploymentChoiceCodec: Codec<DeploymentChoice> = union<DeploymentChoice>({
  keep: variant(1, {}),
  latest: variant(2, {}),
  id: variant(3, { id: field(1, deploymentIdCodec) }),
});

const target = { invocationId: field(1, invocationIdCodec) };

const scheduleRequestCodec: Codec<ScheduleRequest> = union<ScheduleRequest>({
  delete: variant(1, {}),
  pause: variant(2, { isJoint: optional(1, bool) }),
  resume: variant(3, {}),
  trigger: variant(4, {}),
  backfill: variant(5, {
    startMs: field(1, uint),
    endMs: field(2, uint),
    everyMs: field(3, uint),
  }),
});

const promiseRequest = {
  ...target,
  instance: field(2, workflowInstanceCodec),
  promise: field(3, string),
};

const requestCodec: Codec<PartitionRequest> = union<PartitionRequest>({
  "append-invocation": variant(1, {
    request: field(1, invocationRequestCodec),
    mode: field(2, stringEnum("call", "send")),
    fresh: field(3, bool),
    isRestricted: optional(4, bool),
  }),
  "attach-invocation": variant(2, { ...target, isRestricted: optional(2, bool) }),
  "get-invocation-output": variant(3, target),
  "append-signal": variant(4, {
    ...target,
    signal: field(2, signalIdCodec),
    result: field(3, notificationResultCodec),
    ifOpen: optional(4, bool),
    checkedLength: optional(5, uint),
    rerunTag: optional(6, uint),
  }),
  "cancel-invocation": variant(5, target),
  "kill-invocation": variant(6, target),
  "pause-invocation": variant(7, target),
  "resume-invocation": variant(8, {
    ...target,
    deployment: field(2, deploymentChoiceCodec),
    given: optional(3, operatorStepResultCodec),
  }),
  "restart-invocation": variant(9, {
    ...target,
    from: field(2, uint),
    deployment: field(3, deploymentChoiceCodec),
    input: optional(4, bytes),
    given: optional(5, operatorStepResultCodec),
    inputType: optional(6, string),
    checksState: optional(7, bool),
    tokenLimits: optional(8, message({ keys: repeated(1, string) })),
    keepsKey: optional(9, bool),
    isOfTenant: optional(10, bool),
    once: optional(11, bool),
  }),
  "purge-invocation": variant(10, target),
  "purge-journal": variant(11, target),
  "patch-state": variant(12, {
    service: field(1, string),
    key: field(2, string),
    scope: optional(3, string),
    expectedVersion: optional(4, string),
    state: repeated(5, pair(string, bytes)),
    awaitsOutcome: optional(6, bool),
    waitMs: optional(7, uint),
    promisesOf: optional(8, invocationIdCodec),
  }),
  "put-schedule": variant(13, {
    definition: field(1, scheduleDefinitionCodec),
    expected: optional(2, uint),
    afterMs: optional(3, uint),
  }),
  "change-schedule": variant(14, {
    scheduleId: field(1, invocationIdCodec),
    change: field(2, scheduleRequestCodec),
  }),
  "peek-promise": variant(15, promiseRequest),
  "complete-promise": variant(16, {
    ...promiseRequest,
    result: field(4, invocationResultCodec),
    ifOpen: optional(5, bool),
    checkedLength: optional(6, uint),
  }),
  "configure-changes": variant(28, configureChangesFields),
  "move-change-sink": variant(29, moveChangeSinkFields),
  "append-audit": variant(17, auditBatchFields),
  "write-streams": variant(31, streamBatchFields),
  "import-rows": variant(33, importBatchFields),
  "attempt-event": variant(34, attemptReportFields),
  "change-level": variant(36, { ...levelChangeFields, idempotencyKey: optional(3, string) }),
  ingest: variant(24, ingestBatchFields),
  "list-producers": variant(25, producerListFields),
});

export const forwardedRequestCodec: Codec<ForwardedRequest> = message<ForwardedRequest>({
  partitionId: field(1, uint),
  deduplicationId: optional(2, string),
  request: field(3, requestCodec),
});

/**
 * Encodes requests and responses, which the transport copies at once, without a buffer for each.
 * They stay apart from the chunks of `encodeToSharedChunk`, which log records retain for longer.
 */
const transientWriter = new ByteWriter(64 * 1024);

/** Do not keep the result, which retains up to 64 KiB. */
export function encodeForwardedRequest(request: ForwardedRequest): Uint8Array {
  forwardedRequestCodec.write(transientWriter.cutTo(0), request);
  return transientWriter.finishShared();
}

export const outboxDeliveryCodec: Codec<OutboxDelivery> = message<OutboxDelivery>({
  partitionId: field(1, uint),
  command: field(2, deliverCommandCodec),
});

export const outboxDeliveryResponseCodec: Codec<OutboxDeliveryResponse> =
  message<OutboxDeliveryResponse>({
    isApplied: field(1, bool),
    cut: optional(2, uint),
  });

export const digestRequestCodec: Codec<DigestRequest> = message<DigestRequest>({
  partitionId: field(1, uint),
  index: field(2, uint),
});

export const digestReplyCodec: Codec<DigestReply> = message<DigestReply>({
  digest: optional(1, string),
  build: optional(2, string),
  restMs: optional(3, uint),
});

// --- responses of leaders -----------------------------------------------------------------------

const ANSWERED = 0;
const NOT_LEADER = 1;
const REFUSED = 2;

/** The response of a node that does not lead the partition, with a hint at the leader. */
export interface NotLeaderResponse {
  readonly leaderNode: number | undefined;
  /**
   * True if the node still led when the request arrived, and may have carried it out. Earlier
   * versions omit this.
   */
  readonly wasTaken?: boolean | undefined;
}

interface Refusal {
  readonly code: string;
  readonly message: string;
}

const notLeaderCodec = message<NotLeaderResponse>({
  leaderNode: optional(1, uint),
  wasTaken: optional(2, bool),
});
const refusalCodec = message<Refusal>({ code: field(1, string), message: field(2, string) });

/** Do not keep the result, which retains up to 64 KiB. */
export function encodeLeaderResponse<T>(codec: Codec<T>, value: T): Uint8Array {
  transientWriter.cutTo(0).writeVarint(ANSWERED);
  codec.write(transientWriter, value);
  return transientWriter.finishShared();
}

export function encodeNotLeader(notLeader: NotLeaderResponse): Uint8Array {
  return encodeTagged(NOT_LEADER, notLeaderCodec, notLeader);
}

/**
 * Encodes the response with which a leader refuses a request. The calling node throws the error
 * again.
 */
export function encodeLeaderRefusal(error: ServerError): Uint8Array {
  return encodeTagged(REFUSED, refusalCodec, { code: error.code, message: error.message });
}

/**
 * Decodes a leader's response.
 *
 * @throws ServerError if the leader refused the request
 */
export function decodeLeaderResponse<T>(
  codec: Codec<T>,
  answer: Uint8Array,
  partitionId: number,
): { readonly value: T } | { readonly notLeader: NotLeaderResponse } {
  const reader = new ByteReader(answer);
  const tag = reader.readVarint();
  if (tag === ANSWERED) return { value: codec.read(reader) };
  if (tag === NOT_LEADER) return { notLeader: notLeaderCodec.read(reader) };
  throw serverErrorOf(refusalCodec.read(reader), partitionId);
}

/**
 * Returns true for an error with which a leader refuses a request: any `ServerError` except
 * `PARTITION_NOT_LEADER`, which makes the caller try another node.
 */
export function isLeaderRefusal(error: unknown): error is ServerError {
  return error instanceof ServerError && !hasCode(error, "PARTITION_NOT_LEADER");
}

function serverErrorOf({ code, message: text }: Refusal, partitionId: number): ServerError {
  if (
    code === "PARTITION_OVERLOADED" ||
    code === "PARTITION_UNAVAILABLE" ||
    code === "CLUSTER_PAUSED" ||
    code === "KEY_DESTROYED" ||
    code === "KEYS_UNKNOWN" ||
    code === "SEALED_DATA_DAMAGED" ||
    code === "STORAGE_FULL"
  ) {
    return new ServerError(code, text, { details: { partitionId } });
  }
  return new ServerError("INTERNAL", text, { details: { reason: code } });
}
