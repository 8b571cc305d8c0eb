import { displayStateOf, restateStatusOf } from "#core/journal/index";
import {
  formatSeed,
  type InvocationId,
  type InvocationMetadata,
  type InvocationStatus,
  journalSizeOf,
} from "#core/model/index";
import { queueKindOf } from "#core/state-machine/index";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import { attemptStatusOf } from "#runtime/invoker/retries/stored-retry";
import type { InvocationRow } from "./client.ts";

/**
 * Builds the introspection row of an invocation from its stored status and the status in the
 * leader's invoker.
 */
export function invocationRow(
  id: InvocationId,
  status: InvocationStatus,
  {
    partitionId,
    attempt: known,
    isIdle = false,
  }: {
    readonly partitionId: number;
    readonly attempt: InvocationAttemptStatus | undefined;
    /** True if the attempt is only waiting for an external event. */
    readonly isIdle?: boolean;
  },
): InvocationRow {
  const { metadata } = status;
  const attempt = attemptStatusOf(status, known);
  const visible = restateStatusOf(status, attempt);
  const details = visible === "pending" ? pendingDetails(status) : startedDetails(status);
  const queue = queueKindOf(status);
  const isScheduledStart = metadata.executionTimeMs !== undefined;
  const ended = status.kind === "completed" ? status : undefined;
  return {
    id,
    partitionId,
    incarnation: metadata.incarnation,
    status: visible,
    state: displayStateOf(status, attempt, { isIdle }),
    target: metadata.target,
    limitKey: metadata.limitKey,
    idempotencyKey: metadata.idempotencyKey,
    invokedBy: metadata.invokedBy,
    restartedFrom: metadata.restartedFrom,
    supersededBy: metadata.supersededBy,
    keptSeed: metadata.randomSeed && formatSeed(metadata.randomSeed),
    answeredBy: metadata.flow?.group?.runId,
    traceParent: metadata.traceParent,
    completionResult: ended?.result.kind,
    completionFailure: ended?.result.kind === "failure" ? ended.result.failure : undefined,
    completedAtMs: ended?.completedAtMs,
    wasCancelled: ended?.wasCancelled,
    createdAtMs: metadata.createdAtMs,
    modifiedAtMs: status.modifiedAtMs,
    scheduledAtMs: isScheduledStart ? metadata.createdAtMs : undefined,
    scheduledStartAtMs: metadata.executionTimeMs,
    inboxedAtMs: visible === "scheduled" ? undefined : inboxedAtMs(metadata, details.inboxedAtMs),
    runningAtMs: details.runningAtMs || undefined,
    completionRetentionMs: metadata.retention.completionMs,
    journalRetentionMs: metadata.retention.journalMs,
    pinnedDeploymentId: details.pin?.deploymentId,
    pinnedProtocolVersion: details.pin?.protocolVersion,
    libraryOrder: details.pin?.libraryOrder,
    journalSize: details.journalSize,
    journalBytes: journalSizeOf(status).bytes,
    journalCommandsSize: details.commandCount,
    awaiting: status.kind === "suspended" ? status.awaiting : undefined,
    waitsFor: visible === "pending" ? CAUSES[queue ?? "invoker"] : undefined,
    ...(queue === "tickets" && { hasTicket: true }),
    attempt: visible === "pending" ? undefined : attempt,
  };
}

const CAUSES = {
  key: "lock",
  group: "group",
  tickets: "limit",
  arrival: "limit",
  invoker: "slot",
} as const;

function startedDetails(status: InvocationStatus) {
  switch (status.kind) {
    case "scheduled":
      return { ...NOT_STARTED, inboxedAtMs: undefined };
    case "inboxed": {
      const { resumed, inboxedAtMs } = status;
      if (resumed === undefined) return { ...NOT_STARTED, inboxedAtMs };
      const { journal, pin, runningAtMs } = resumed;
      const { length: journalSize, commandCount } = journal;
      return { inboxedAtMs, runningAtMs, pin, journalSize, commandCount };
    }
    case "completed": {
      const { inboxedAtMs, runningAtMs, pin, journalLength: journalSize, commandCount } = status;
      return { inboxedAtMs, runningAtMs, pin, journalSize, commandCount };
    }
    default: {
      const { inboxedAtMs, runningAtMs, pin, journal } = status;
      const { length: journalSize, commandCount } = journal;
      return { inboxedAtMs, runningAtMs, pin, journalSize, commandCount };
    }
  }
}

/**
 * Returns the introspection fields of an invocation that has not started. That includes one that is
 * already stored as `invoked`, but still waits for a slot for its first attempt.
 */
function pendingDetails(status: InvocationStatus) {
  const details = startedDetails(status);
  return status.kind === "invoked" ? { ...details, ...NOT_STARTED } : details;
}

/**
 * Returns when the invocation was queued. Every invocation counts as queued, if only briefly: at
 * creation, or at its scheduled start time.
 */
function inboxedAtMs(
  { createdAtMs, executionTimeMs = createdAtMs }: InvocationMetadata,
  waitedSinceMs: number | undefined,
): number {
  return waitedSinceMs ?? Math.max(createdAtMs, executionTimeMs);
}

const NOT_STARTED = {
  runningAtMs: undefined,
  pin: undefined,
  journalSize: 0,
  commandCount: 0,
} as const;
