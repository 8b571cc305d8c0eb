/**
 * A lineage is a name that an invocation shares with its repeat in a restored cluster, where the
 * invocation may have another id. The ids of outgoing events are derived from it, so that receivers
 * can recognise a repeated event.
 *
 * No two invocations of one cluster may send events under the same lineage. If that is not certain
 * for an invocation, it gets no stored lineage. It is then named by its id and the time and log
 * index of its acceptance, which no repeat shares.
 */
import { writeUtf8 } from "#base/utf8";
import {
  encodeBase62,
  type InvocationId,
  type InvocationMetadata,
  type InvocationRequest,
  type InvocationStatus,
  isEventService,
  isWorkflowRun,
  type ScheduleFiring,
  type ScheduleStatus,
  sha256,
} from "#core/model/index";
import type { PartitionRule } from "./command.ts";
import type { PartitionState } from "./partition-state.ts";
import type { CallWithOffset, IngestBatch } from "./producers.ts";
import type { Turn } from "./turn.ts";

/**
 * The partition rule that turns on lineages: names of invocations that survive a restore. It is the
 * last in the list of rules while the cluster has event destinations.
 */
export interface LineageRule {
  readonly kind: "lineage";
}

export const ENABLE_LINEAGES_RULE: PartitionRule = { kind: "lineage" };

/**
 * A marker stored instead of a lineage, for an invocation whose id is derived from its idempotency
 * key or workflow key.
 */
const BY_KEY = "key";
const LINEAGE_BYTES = 16;
const scratch = new Uint8Array(1024);

export function keepsLineages(state: PartitionState): boolean {
  return state.rules().at(-1)?.kind === "lineage";
}

/** Returns the lineage to store for a new invocation, if it can have one. */
export function lineageOfRequest(turn: Turn, request: InvocationRequest): string | undefined {
  const { lineage, target, idempotencyKey, retention } = request;
  if (lineage !== undefined || !keepsLineages(turn.state)) return lineage;
  const hasKey = idempotencyKey !== undefined || isWorkflowRun(target);
  if (!hasKey || retention.completionMs === 0 || isEventService(target.service)) return undefined;
  const periodStartMs = turn.nowMs - (turn.nowMs % retention.completionMs);
  return hasPurgedSince(turn, periodStartMs) ? undefined : BY_KEY;
}

/** Returns the effective lineage of an invocation, whether or not it has a stored one. */
export function lineageOf(id: InvocationId, metadata: InvocationMetadata): string {
  const { lineage, restartedFrom, createdAtMs, retention } = metadata;
  // A restart copies the stored lineage with the metadata, but is a different invocation, so it
  // must not use that lineage.
  if (lineage === undefined || restartedFrom !== undefined) return acceptanceOf(id, metadata);
  if (lineage !== BY_KEY) return lineage;
  // No other invocation can reuse this id within one retention time. So the id is unique together
  // with the creation time, counted in whole retention periods.
  const { completionMs } = retention;
  return `${id}/${completionMs}#${Math.floor(createdAtMs / completionMs)}`;
}

/** Returns the lineage of an invocation that ends in the current log record. */
export function lineageAtEnd(
  turn: Turn,
  id: InvocationId,
  { kind, metadata }: Pick<InvocationStatus, "kind" | "metadata">,
): string {
  // An invocation that never ran is not retained, so its id can be reused at once.
  const isForgotten = kind === "scheduled" || kind === "inboxed";
  const acceptance = acceptanceOf(id, metadata);
  const lineage = isForgotten && needsRetention(metadata) ? acceptance : lineageOf(id, metadata);
  // One log record can accept and end the same invocation id several times, so add a sequence
  // number.
  const mayRecur = lineage === acceptance && metadata.incarnation === turn.logIndex;
  return mayRecur ? `${lineage}/${turn.state.nextSequence()}` : lineage;
}

/**
 * Returns a name that survives a restore: the invocation's id, or its lineage if a repeat would
 * have another id.
 */
export function stableNameOf(id: InvocationId, metadata: InvocationMetadata): string {
  const { lineage, idempotencyKey, invokedBy } = metadata;
  const isMade = invokedBy.kind === "service" || invokedBy.kind === "subscription";
  return isMade && idempotencyKey === undefined ? (lineage ?? id) : id;
}

/**
 * Derives the lineage of an invocation that a handler calls.
 *
 * @param origin the caller's lineage, and the number of its command
 */
export function lineageOfCallee(origin: string): string {
  return hashOf(origin);
}

/** Returns the call of a source's record, with a lineage derived from the record's position. */
export function withSourceRecordLineage(
  { subscriptionId, epoch, stream, generation }: IngestBatch,
  { offset, request }: CallWithOffset,
): InvocationRequest {
  // Rows of a PostgreSQL outbox are identified by their idempotency keys. After a restore, their
  // offsets may belong to other rows.
  if (request.idempotencyKey !== undefined) return request;
  const workflow = isWorkflowRun(request.target) ? request.id : "";
  const origin = `${subscriptionId}/${epoch}/${generation}/${offset}/${workflow}/${stream}`;
  return { ...request, lineage: hashOf(origin) };
}

/**
 * Derives the lineage (a name that survives a restore) of a scheduled call. Returns undefined for a
 * manual trigger, and if the schedule may have made a call for this due time before.
 */
export function lineageOfFiring(
  turn: Turn,
  { definition, calledUpToMs }: ScheduleStatus,
  { dueMs, cause }: ScheduleFiring,
  { id, retention }: Pick<InvocationRequest, "id" | "retention">,
): string | undefined {
  if (cause === "trigger" || !keepsLineages(turn.state)) return undefined;
  const { completionMs } = retention;
  const isFirst = calledUpToMs !== undefined && dueMs > calledUpToMs;
  // True if any earlier call for this due time would still be retained. This call would then be
  // deduplicated against it, so the two cannot send events under the same lineage.
  const wouldJoin = turn.nowMs < dueMs + completionMs && !hasPurgedSince(turn, dueMs);
  if (!isFirst && !wouldJoin) return undefined;
  return hashOf(`${id}/${completionMs}/${dueMs}/${definition.name}`);
}

/**
 * Records that an operator has purged an invocation before the end of its retention, so that a
 * later call can reuse its id.
 */
export function noteEarlyPurge(turn: Turn, metadata: InvocationMetadata): void {
  if (needsRetention(metadata)) turn.state.invocations.notePurge(metadata.createdAtMs);
}

function hasPurgedSince({ state }: Turn, createdAtMs: number): boolean {
  return (state.invocations.purgedUpToMs() ?? -1) >= createdAtMs;
}

/**
 * Returns whether an invocation's lineage is unique only while the invocation is retained, because
 * a later call could reuse its id.
 */
function needsRetention({ lineage, invokedBy, restartedFrom }: InvocationMetadata): boolean {
  if (lineage === undefined || restartedFrom !== undefined) return false;
  // The check for `ingress` also covers scheduled calls, which store `ingress` as their caller.
  return lineage === BY_KEY || invokedBy.kind === "ingress";
}

function acceptanceOf(id: InvocationId, { createdAtMs, incarnation }: InvocationMetadata): string {
  return `${id}/${createdAtMs}@${incarnation}`;
}

function hashOf(text: string): string {
  const bytes = text.length * 3 <= scratch.length ? scratch : new Uint8Array(text.length * 3);
  return encodeBase62(sha256(bytes.subarray(0, writeUtf8(text, bytes, 0))), 0, LINEAGE_BYTES);
}
