import { assert } from "#base/assert";
import {
  type InboxedStatus,
  type InvocationId,
  type InvocationMetadata,
  isExclusive,
  type LimitGrant,
  type ResponseSink,
  type StartedInvocationFields,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { initialJournalPosition } from "../journal-draft.ts";
import { sendThroughOutbox } from "../messages.ts";
import { cancelWaitingExpiryCall } from "../objects/expiry.ts";
import type { LimitWaiter, QueuedInboxItem } from "../partition-state.ts";
import { replaceState } from "../replace-state.ts";
import type { Turn } from "../turn.ts";
import { changeClaims, claimsOf, needsTickets, replyToWaitingSends, withClaims } from "./claims.ts";
import { allowAttempt, collectTickets } from "./collect.ts";
import { unblockPath } from "./coordinator/limit-coordinator.ts";
import { endLease } from "./leases.ts";
import { findPausedQueuePath, pausePathOf } from "./paused-queues.ts";
import { withLeasedPermits } from "./permits.ts";
import {
  returnTicketsOnEnd,
  returnTicketsOnPause,
  returnTicketsOnServiceHold,
  returnTicketsOnSuspension,
} from "./returns.ts";
import {
  acquireSlots,
  hasFreeSlots,
  limitPaths,
  nextWaiter,
  releaseSlots,
  scopeLevelOf,
} from "./slots-and-rules.ts";
import { TICKET_WAIT_SEQUENCE } from "./tickets.ts";
import { hasWaitsFeature, heldServicePathOf, isServiceHeld } from "./wait-rule.ts";

/** An inboxed invocation that has run before. */
export type ResumedInboxedStatus = InboxedStatus & { readonly resumed: StartedInvocationFields };

/**
 * An invocation that is being admitted: it needs its lock and limits before the invoker gets it.
 */
export interface AdmissionCandidate {
  readonly id: InvocationId;
  readonly metadata: InvocationMetadata;
  readonly sinks: readonly ResponseSink[];
  /**
   * The invocation's journal position and pinned deployment, if it has run before or was restarted
   * with a journal.
   */
  readonly resumed: StartedInvocationFields | undefined;
  readonly inboxedAtMs: number | undefined;
}

/**
 * Admits a new invocation: it takes the lock of its key or joins the inbox, then takes its
 * concurrency slots or waits for them, and is then handed to the invoker.
 */
export function admit(turn: Turn, candidate: AdmissionCandidate): void {
  const { id, metadata } = candidate;
  if (isExclusive(metadata.target)) {
    const instance = serviceInstanceKeyOf(metadata.target);
    const ownerId = turn.state.objects.lock(instance);
    if (ownerId !== undefined) {
      joinInbox(turn, instance, candidate);
      cancelWaitingExpiryCall(turn, metadata.target.service, ownerId);
      return;
    }
    turn.state.objects.setLock(instance, id);
  }
  startOrWait(turn, candidate);
}

/**
 * Starts an invocation if its limits allow that, or else queues it for a limit or for the end of a
 * pause. An exclusive invocation already holds the lock of its key.
 */
export function startOrWait(turn: Turn, candidate: AdmissionCandidate): void {
  const { metadata } = candidate;
  const scope = scopeLevelOf(metadata);
  const pause = findHalt(turn, candidate);
  if (pause !== undefined) {
    waitInPause(turn, pause, candidate);
  } else if (needsTickets(turn.state, metadata)) {
    waitForTickets(turn, candidate);
  } else if (scope === undefined || maySkipQueue(turn, scope, metadata)) {
    acquireSlots(turn, metadata);
    start(turn, candidate);
  } else {
    wait(turn, scope, candidate);
  }
}

/**
 * If a call's queue or service is paused, returns the pseudo limit path under which the call waits
 * until an operator resumes it. A paused service gives no path for a call without a limit: that
 * call takes no capacity from others, so the leader just does not run it.
 */
function findHalt({ state }: Turn, { id, metadata }: AdmissionCandidate): string | undefined {
  const { service } = metadata.target;
  if (isServiceHeld(state.rules(), service) && needsTickets(state, metadata))
    return heldServicePathOf(service);
  return findPausedQueuePath(state, id, metadata);
}

function waitInPause(turn: Turn, path: string, candidate: AdmissionCandidate): void {
  const { id, metadata } = candidate;
  if (metadata.hasClaims === true && hasWaitsFeature(turn.state)) {
    endLease(turn, { id, metadata, isFirst: isFirstStart(candidate) }, "yielded");
    if (path === heldServicePathOf(metadata.target.service))
      returnTicketsOnServiceHold(turn, id, false);
  }
  wait(turn, path, candidate);
}

function isFirstStart({ resumed }: AdmissionCandidate): boolean {
  return resumed === undefined || resumed.runningAtMs === 0;
}

function waitForTickets(turn: Turn, before: AdmissionCandidate): void {
  const isFirst = isFirstStart(before);
  const metadata = withClaims(turn, before, { owesStart: isFirst });
  const candidate = { ...before, metadata };
  const isArriving = before.inboxedAtMs === undefined;
  if (collectTickets(turn, { id: before.id, metadata, isFirst }, isArriving))
    startWithTickets(turn, candidate);
  else putWaiting(turn, candidate, TICKET_WAIT_SEQUENCE);
}

function startWithTickets(turn: Turn, candidate: AdmissionCandidate): void {
  const resumed = candidate.resumed && withLeasedPermits(turn, candidate.id, candidate.resumed);
  start(turn, { ...candidate, resumed }, allowAttempt(turn, candidate));
}

/**
 * Starts an invocation that all its limits have granted, unless its queue has been paused
 * meanwhile.
 */
export function startGrantedInvocation(turn: Turn, id: InvocationId, status: InboxedStatus): void {
  const { metadata, sinks, resumed } = status;
  // An invocation whose limits granted it immediately does not count as having waited.
  const hasWaited = status.inboxedAtMs < turn.nowMs;
  const candidate = {
    id,
    metadata,
    sinks,
    resumed,
    inboxedAtMs: hasWaited ? status.inboxedAtMs : undefined,
  };
  const pause = findHalt(turn, candidate);
  if (pause === undefined) {
    startWithTickets(turn, candidate);
    return;
  }
  replyToWaitingSends(turn, candidate);
  if (!hasWaitsFeature(turn.state)) returnTicketsOnPause(turn, id);
  waitInPause(turn, pause, candidate);
}

/**
 * Adds an invocation to the first-come, first-served queue of a path.
 *
 * @param path a scope's level, or the pseudo path of a paused queue or service
 */
function wait(turn: Turn, path: string, candidate: AdmissionCandidate): void {
  const { id, metadata } = candidate;
  const sequence = turn.state.nextSequence();
  turn.state.flow.addWaiter(path, {
    sequence,
    invocationId: id,
    limitKey: path === scopeLevelOf(metadata) ? metadata.limitKey : undefined,
    holdsLock: isExclusive(metadata.target),
    readySinceMs: metadata.executionTimeMs ?? metadata.createdAtMs,
    incarnation: metadata.incarnation,
  });
  putWaiting(turn, candidate, sequence);
}

function putWaiting(turn: Turn, candidate: AdmissionCandidate, sequence: number): void {
  const { id, metadata, sinks, resumed } = candidate;
  turn.state.invocations.put(id, {
    kind: "inboxed",
    metadata,
    sinks,
    modifiedAtMs: turn.nowMs,
    inboxedAtMs: candidate.inboxedAtMs ?? turn.nowMs,
    queue: { kind: "limit", sequence },
    resumed,
  });
}

/**
 * Removes an invocation from the first-come, first-served queue in which it waits. Its tickets
 * (requests to limits) are withdrawn separately, by `releaseLimits`.
 */
export function leaveLimitQueue(
  turn: Turn,
  id: InvocationId,
  { metadata, queue }: InboxedStatus,
): "limit" | "pause" {
  if (queue.sequence === TICKET_WAIT_SEQUENCE) return "limit";
  const scope = scopeLevelOf(metadata);
  const isLimited = scope !== undefined && turn.state.flow.removeWaiter(scope, queue.sequence);
  if (isLimited) return "limit";
  const isPaused = turn.state.flow.removeWaiter(pausePathOf(id, metadata), queue.sequence);
  if (!isPaused)
    turn.state.flow.removeWaiter(heldServicePathOf(metadata.target.service), queue.sequence);
  return "pause";
}

/**
 * Returns true if an invocation may start without queueing: it has free slots, and no waiter in its
 * scope is able to start.
 */
function maySkipQueue(turn: Turn, scope: string, metadata: InvocationMetadata): boolean {
  return hasFreeSlots(turn, metadata) && nextWaiter(turn, scope) === undefined;
}

/** Hands an invocation over to the invoker. It already holds its lock and slots. */
function start(turn: Turn, candidate: AdmissionCandidate, grant?: LimitGrant): void {
  const { id, metadata, sinks, resumed } = candidate;
  const token = turn.logIndex;
  turn.state.invocations.put(id, {
    kind: "invoked",
    metadata,
    sinks,
    modifiedAtMs: turn.nowMs,
    journal: resumed?.journal ?? initialJournalPosition(metadata),
    pin: resumed?.pin,
    inboxedAtMs: resumed?.inboxedAtMs ?? candidate.inboxedAtMs,
    runningAtMs: resumed === undefined ? turn.nowMs : resumed.runningAtMs || turn.nowMs,
    token,
    isPausing: undefined,
    isNewlyCancelled: undefined,
    retry: undefined,
    leadership: undefined,
    sequence: undefined,
  });
  const { target } = metadata;
  const pinnedId = resumed?.pin?.deploymentId;
  const effect = { kind: "invoke", invocationId: id, token, target, pinnedId } as const;
  turn.effects.push(grant === undefined ? effect : { ...effect, grant });
}

function joinInbox(turn: Turn, instance: string, candidate: AdmissionCandidate): void {
  const { id, metadata, sinks, resumed } = candidate;
  const sequence = turn.state.nextSequence();
  turn.state.objects.addInboxItem(instance, sequence, { kind: "invocation", invocationId: id });
  turn.state.invocations.put(id, {
    kind: "inboxed",
    metadata,
    sinks,
    modifiedAtMs: turn.nowMs,
    inboxedAtMs: turn.nowMs,
    queue: { kind: "inbox", sequence },
    resumed,
  });
}

/**
 * Returns true if a queued invocation has run before, and now waits only for a limit. Returns false
 * if it waits for its key, or is a restart that has a journal but has not started yet.
 */
export function hasRunBefore(status: InboxedStatus): status is ResumedInboxedStatus {
  const { queue, resumed } = status;
  return queue.kind === "limit" && resumed !== undefined && resumed.runningAtMs > 0;
}

/**
 * Frees the slots and tickets that an invocation holds, so that waiting calls can start.
 *
 * @param why `halted` if the attempt was stopped from outside; `success` and `failure` if the
 *   invocation has ended
 */
export function releaseLimits(
  turn: Turn,
  id: InvocationId,
  metadata: InvocationMetadata,
  why: "suspended" | "halted" | "success" | "failure",
): void {
  releaseDirectSlots(turn, id, metadata);
  if (metadata.hasClaims !== true) return;
  if (why === "suspended") returnTicketsOnSuspension(turn, id);
  else if (why === "halted") returnTicketsOnPause(turn, id);
  else returnTicketsOnEnd(turn, { id, metadata }, why === "success");
}

/**
 * Frees the concurrency slots that an invocation has taken directly in its scope, without a ticket
 * to the limit's coordinator.
 */
export function releaseDirectSlots(
  turn: Turn,
  id: InvocationId,
  metadata: InvocationMetadata,
): void {
  const scope = scopeLevelOf(metadata);
  if (scope === undefined) return;
  if (metadata.hasClaims === true) {
    if (!claimsOf(turn.state, id).holdsSlots) return;
    changeClaims(turn, id, { holdsSlots: false });
  }
  releaseSlots(turn, metadata);
  if (turn.state.limits.blocks.rows.size > 0)
    unblockPath(turn, limitPaths(metadata).at(-1) as string);
  // Start at most one waiter. The freed slots lie on the prefixes of one path, and that waiter
  // fills the shortest prefix that was full, which blocks all others again.
  offerSlots(turn, scope, 1);
}

/** The most waiters that one record moves. The rest follow in later records. */
const MOVES_PER_RECORD_MAX = 128;

/** Starts waiters of all scopes while there is capacity, for example after a change of rules. */
export function startWaiters(turn: Turn): void {
  offerSlots(turn, undefined, Number.POSITIVE_INFINITY);
}

function offerSlots(turn: Turn, scope: string | undefined, startsMax: number): void {
  let started = 0;
  for (let moved = 0; started < startsMax; moved++) {
    const waiter = nextWaiter(turn, scope);
    if (waiter === undefined) return;
    if (moved === MOVES_PER_RECORD_MAX) {
      sendThroughOutbox(turn, { kind: "start-waiters", targetId: waiter.invocationId });
      return;
    }
    if (startWaiter(turn, waiter)) started++;
  }
}

/** Starts a waiter. Returns false if the invocation has to wait for something else instead. */
function startWaiter(turn: Turn, { invocationId: id }: LimitWaiter): boolean {
  const status = turn.state.invocations.get(id);
  assert(status?.kind === "inboxed", "what waits for a limit is inboxed");
  const { metadata, sinks, resumed, inboxedAtMs } = status;
  const candidate = { id, metadata, sinks, resumed, inboxedAtMs };
  const left = leaveLimitQueue(turn, id, status);
  const isPaused = left === "pause" || findPausedQueuePath(turn.state, id, metadata) !== undefined;
  if (isPaused || needsTickets(turn.state, metadata)) {
    startOrWait(turn, candidate);
    return turn.state.invocations.get(id)?.kind === "invoked";
  }
  acquireSlots(turn, metadata);
  start(turn, candidate);
  return true;
}

/** The most mutations at the head of an inbox that one record applies. */
const MUTATIONS_PER_RECORD_MAX = 64;

/**
 * Releases the lock of an object key, and starts the next invocation in its inbox. Mutations at the
 * head of the inbox are applied first, since they need the lock only briefly. If there are many,
 * later records continue.
 */
export function releaseLock(turn: Turn, instance: string): void {
  for (let mutations = 0; ; mutations++) {
    const head: QueuedInboxItem | undefined = turn.state.objects.inboxHead(instance);
    if (head === undefined) {
      turn.state.objects.setLock(instance, undefined);
      return;
    }
    if (mutations === MUTATIONS_PER_RECORD_MAX) {
      // Continue in a later log record. The ended invocation keeps the lock until then, so that no
      // new call overtakes the queue.
      const targetId = turn.state.objects.lock(instance) as InvocationId;
      sendThroughOutbox(turn, { kind: "release-lock", targetId, instance });
      return;
    }
    turn.state.objects.removeInboxItem(instance, head.sequence);
    if (head.item.kind === "invocation") {
      passLock(turn, instance, head.item.invocationId);
      return;
    }
    replaceState(turn, head.item.mutation);
  }
}

function passLock(turn: Turn, instance: string, id: InvocationId): void {
  const status = turn.state.invocations.get(id);
  assert(status?.kind === "inboxed", "what waits for a key is inboxed");
  turn.state.objects.setLock(instance, id);
  const { metadata, sinks, resumed, inboxedAtMs } = status;
  startOrWait(turn, { id, metadata, sinks, resumed, inboxedAtMs });
}
