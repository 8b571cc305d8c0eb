/** Builds the full view of one invocation from one read of its partition. */

import { setImmediate as nextTurn } from "node:timers/promises";
import type {
  FailureView,
  InvocationView,
  MissingDeploymentView,
  TraceView,
} from "#core/api-types/views";
import { adviceUnlessHandlerError } from "#core/errors/index";
import { displayStateOf, type StepReader, toTargetView } from "#core/journal/index";
import {
  CANCEL_SIGNAL,
  type DeploymentPin,
  type Failure,
  formatRfc3339,
  hideSignedTokens,
  type InvocationId,
  type InvocationMetadata,
  type InvocationStatus,
  isStarted,
  journalSizeOf,
  resultExpiresAtMs,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { ownScopeOf } from "#runtime/calls/inherited-scope";
import { callingHandlerOf } from "#runtime/calls/tenant-calls";
import {
  type InspectedPartition,
  type InspectorClient,
  journalOutlineOf,
  type PartitionState,
  readJournalOutline,
  waitOf,
} from "#runtime/partition/index";
import type { SchemaSnapshot } from "#runtime/schema/index";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";
import { findHeldResources } from "./describe-holds.ts";
import { describeInvocation } from "./describe-invocation.ts";
import { findInvocationWaits, type InspectedInvocation } from "./find-waits.ts";
import { type AttemptInfo, linkToInvocation } from "./invocation-link.ts";
import { EMPTY_KEY_QUEUE, type KeyQueueCache } from "./key-queue.ts";
import { findQueuePositions, type QueuePositions, withSlotHolders } from "./limit-waits.ts";
import { diagnoseMissingHandler } from "./missing-code.ts";
import { plain } from "./sentence-parts.ts";

/**
 * Context of a read-only query on a partition's leader: the current time, the registered services,
 * and what the client may see.
 */
export interface InspectorContext {
  readonly nowMs: number;
  readonly schema: SchemaSnapshot;
  readonly queues: KeyQueueCache;
  /**
   * Queries the partitions that coordinate flow-control limits. Without it, waiting calls show no
   * queue position.
   */
  readonly coordinators?: InspectorClient | undefined;
  /**
   * Hides queue positions, because the client may not learn how many calls of other clients wait.
   */
  readonly hidesPlaces?: boolean | undefined;
  /**
   * The access restrictions of the client's token. The client must not learn the ids of calls
   * outside them.
   */
  readonly limits?: TokenRestrictions | undefined;
  /** Returns whether a cluster pause holds back the calls of a service. */
  readonly isHeld?: InspectedInvocation["isHeld"];
  /**
   * Queue positions that were already fetched for many invocations in one batch. If absent, the
   * view fetches them.
   */
  readonly positions?: QueuePositions | undefined;
  readonly traceOf?:
    | ((id: InvocationId, metadata: InvocationMetadata) => TraceView | undefined)
    | undefined;
}

/** Returns the view of an invocation, or undefined if there is no such invocation. */
export async function viewInvocation(
  partition: InspectedPartition,
  id: InvocationId,
  context: InspectorContext,
): Promise<InvocationView | undefined> {
  const { nowMs } = context;
  const { attemptOf } = partition;
  const before = await partition.read((state) => state.invocations.get(id));
  const reason = before?.kind === "paused" ? await reasonOfPause(partition, id) : undefined;
  const target = before?.kind === "completed" ? undefined : before?.metadata.target;
  const keyQueue =
    target?.key === undefined
      ? EMPTY_KEY_QUEUE
      : await context.queues.read(partition, serviceInstanceKeyOf(target));
  if (before !== undefined) await readAhead(partition, id);
  const positions =
    context.positions ??
    (await withSlotHolders(await findQueuePositions(partition, [id], context), context));
  const known = { attemptOf, keyQueue, ...context, positions };
  return partition.read((state) => {
    const view = viewFieldsOf(state, id, known);
    if (view === undefined) return undefined;
    const fields = view.state === "paused" ? { ...view, failure: reason ?? null } : view;
    const [wait] = fields.waiting_for;
    const holderId = wait?.kind === "lock" ? (wait.holder?.id as InvocationId) : undefined;
    const holder = holderId && viewFieldsOf(state, holderId, known);
    const isCounted = (fields.tries ?? 0) >= eventCountOf(state, id);
    // Leave `tries` out of the status sentence if it is lower than the number of failed attempts
    // that the console lists. A node counts tries only since it started.
    const described = isCounted ? fields : { ...fields, tries: null };
    const sentence = describeInvocation(described, { nowMs, holder });
    const status = state.invocations.get(id);
    const isPausing = status?.kind === "invoked" && status.isPausing === true;
    return { ...fields, sentence: isPausing ? [...sentence, PAUSING] : sentence };
  });
}

/**
 * Parses the journal that an invocation's view needs, ahead of time and in chunks. If the
 * invocation waits for an object lock, that is the lock holder's journal, and otherwise its own.
 */
async function readAhead(partition: InspectedPartition, id: InvocationId): Promise<void> {
  const workingId = await partition.read((state) => {
    const reason = waitOf(state, id)?.reason;
    const atWork = reason?.kind === "key" ? reason.holder : id;
    const kind = atWork && state.invocations.get(atWork)?.kind;
    return kind === "invoked" || kind === "suspended" ? atWork : undefined;
  });
  if (workingId !== undefined) await readJournalOutline(partition, workingId, nextTurn);
}

const PAUSING = plain(" It pauses when the step that is running has ended.");

function eventCountOf(state: PartitionState, id: InvocationId): number {
  const status = state.invocations.get(id);
  return status?.kind === "invoked" ? status.journal.eventCount : 0;
}

type ViewFields = Omit<InvocationView, "sentence">;
type Known = InspectorContext & Pick<InspectedInvocation, "attemptOf" | "keyQueue">;

function viewFieldsOf(
  state: PartitionState,
  id: InvocationId,
  { attemptOf, keyQueue, nowMs, schema, traceOf, positions, isHeld }: Known,
): ViewFields | undefined {
  const status = state.invocations.get(id);
  if (status === undefined) return undefined;
  const attempt = status.kind === "invoked" ? attemptOf(id, status) : undefined;
  const confinedTo = confiningScopeOf(status, schema);
  const { waitingFor, needs, omitted } = findInvocationWaits({
    id,
    status,
    state,
    attemptOf,
    keyQueue,
    positions,
    isHeld,
    confinedTo,
  });
  const { metadata } = status;
  const { invokedBy, restartedFrom } = metadata;
  const target = toTargetView(metadata.target);
  const isIdle = waitingFor.some(({ kind }) => kind !== "run");
  const { serviceType: service_type } = metadata.target;
  const holds = findHeldResources(state, id, metadata);
  const trace = traceOf?.(id, metadata);
  const { length, bytes = null } = journalSizeOf(status);
  return {
    as_of: formatRfc3339(nowMs),
    id,
    state: displayStateOf(status, attempt, { isIdle }),
    ...target,
    service_type,
    waiting_for: waitingFor,
    ...(omitted !== undefined && { waits_omitted: omitted }),
    needs,
    behind: holds.some(({ kind }) => kind === "key") ? keyQueue.length : 0,
    holds,
    ...timesOf(status),
    ...attemptFields(attempt),
    failure: failureIn(status, attempt, () => journalOutlineOf(state, id)),
    step_count: stepCountOf(status),
    journal_length: length,
    journal_bytes: bytes,
    deployment: pinOf(status)?.deploymentId ?? attempt?.lastAttemptDeploymentId ?? null,
    is_being_cancelled: isBeingCancelled(state, id, status),
    missing_code: missingHandlerViewOf(status, attempt, schema),
    idempotency_key: metadata.idempotencyKey ?? null,
    limit_key: metadata.limitKey ?? null,
    ...(confinedTo !== undefined && { confined_to: confinedTo }),
    called_by:
      invokedBy.kind === "service"
        ? (linkToInvocation(state, invokedBy.invocationId, {
            attemptOf,
            target: toTargetView(invokedBy.target),
          }) ?? null)
        : null,
    came_by: cameBy(metadata),
    restarted_from: restartedFrom ?? null,
    superseded_by: metadata.supersededBy,
    answered_by: metadata.flow?.group?.runId ?? null,
    ...(trace && { trace }),
  };
}

function confiningScopeOf(status: InvocationStatus, schema: SchemaSnapshot): string | undefined {
  if (status.metadata.flow?.tenant === undefined) return undefined;
  const caller = callingHandlerOf(status.metadata, pinOf(status), schema);
  return caller.tenant === undefined ? undefined : ownScopeOf(caller);
}

function cameBy({ invokedBy, isExpiry }: InvocationStatus["metadata"]): string | null {
  if (isExpiry === true) return "expiry";
  if (invokedBy.kind === "subscription") return invokedBy.subscriptionId;
  return invokedBy.kind === "ingress" ? invokedBy.kind : null;
}

function timeOrNull(timeMs: number | undefined): string | null {
  return timeMs === undefined || timeMs === 0 ? null : formatRfc3339(Math.floor(timeMs));
}

/**
 * Returns the start time of the invocation's first attempt, or undefined if no attempt has begun.
 */
export function startedAtOf(status: InvocationStatus): number | undefined {
  const started = status.kind === "inboxed" ? status.resumed : status;
  return (started && "runningAtMs" in started && started.runningAtMs) || undefined;
}

function timesOf(status: InvocationStatus) {
  const { createdAtMs, executionTimeMs } = status.metadata;
  const isEnded = status.kind === "completed";
  return {
    created_at: formatRfc3339(createdAtMs),
    start_at: timeOrNull(executionTimeMs),
    started_at: timeOrNull(startedAtOf(status)),
    modified_at: formatRfc3339(status.modifiedAtMs),
    ended_at: timeOrNull(isEnded ? status.completedAtMs : undefined),
    expires_at: timeOrNull(isEnded ? resultExpiresAtMs(status) : undefined),
  };
}

function attemptFields(attempt: AttemptInfo | undefined) {
  return {
    tries: attempt?.retryCount ?? null,
    next_try_at: timeOrNull(attempt?.nextRetryAtMs),
  };
}

function failureIn(
  status: InvocationStatus,
  attempt: AttemptInfo | undefined,
  steps: () => StepReader,
): FailureView | null {
  if (status.kind === "completed") {
    return status.result.kind === "failure" ? failureView(status.result.failure) : null;
  }
  const cause = attempt?.lastFailure;
  return cause === undefined ? null : attemptFailureView(cause, steps());
}

/** Returns the error of a failed attempt, with the step at which it failed. */
export function attemptFailureView(
  cause: NonNullable<AttemptInfo["lastFailure"]>,
  steps: StepReader,
): FailureView {
  const { failure, relatedCommandIndex, relatedCommandName, relatedCommandType } = cause;
  const advice = adviceUnlessHandlerError(cause.documentedCode, failure.message);
  return {
    ...failureView(failure),
    advice,
    advice_code: advice && cause.documentedCode,
    step_index: steps.entryIndexOf(relatedCommandIndex),
    step: relatedCommandName || relatedCommandType || null,
  };
}

function failureView({ code, message, stacktrace }: Failure): FailureView {
  const stack = stacktrace === undefined ? null : hideSignedTokens(stacktrace);
  return { code, message: hideSignedTokens(message), stack, step_index: null, step: null };
}

function stepCountOf(status: InvocationStatus): number {
  if (status.kind === "completed") return status.journalLength === 0 ? 0 : status.commandCount;
  const started = status.kind === "inboxed" ? status.resumed : status;
  return started !== undefined && "journal" in started ? started.journal.commandCount : 0;
}

function pinOf(status: InvocationStatus): DeploymentPin | undefined {
  const started = status.kind === "inboxed" ? status.resumed : status;
  return started !== undefined && "pin" in started ? started.pin : undefined;
}

function isBeingCancelled(state: PartitionState, id: InvocationId, status: InvocationStatus) {
  return isStarted(status) && state.journals.index(id).notifications.has(-CANCEL_SIGNAL);
}

/**
 * Returns why an invocation's handler cannot be found. Returns null if the handler is registered,
 * or if the invocation has ended.
 */
export function missingHandlerViewOf(
  status: InvocationStatus,
  attempt: AttemptInfo | undefined,
  schema: SchemaSnapshot,
): MissingDeploymentView | null {
  if (status.kind === "completed") return null;
  const { target } = status.metadata;
  const missing = diagnoseMissingHandler(schema, { target, pin: pinOf(status) });
  const is_running = attempt?.phase === "running" && attempt.isFailing !== true;
  return missing && { ...missing, is_running };
}

async function reasonOfPause(
  partition: InspectedPartition,
  id: InvocationId,
): Promise<FailureView | undefined> {
  let reason: AttemptInfo["lastFailure"];
  const tables = await partition.tables();
  for await (const [, { event }] of tables.events(id)) {
    if (event.kind !== "suspended") reason = event.cause ?? reason;
  }
  if (reason === undefined) return undefined;
  return attemptFailureView(reason, await readJournalOutline(partition, id, nextTurn));
}
