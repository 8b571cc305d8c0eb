/** Finds what an invocation is waiting for. */

import type { WaitingFor } from "#core/api-types/views";
import { streamNameOfTarget } from "#core/journal/called-stream";
import { flattenFuture, nameOfSignal, type Step } from "#core/journal/index";
import {
  CANCEL_SIGNAL,
  type Future,
  formatRfc3339,
  type InvocationId,
  type InvocationStatus,
  isInvocationlessService,
  queueIdOf,
  rerunTagOf,
  streamIdOf,
} from "#core/model/index";
import { stripStreamScopePrefix } from "#runtime/calls/inherited-scope";
import {
  type InvocationWait,
  journalOutlineOf,
  type PartitionState,
  waitOf,
} from "#runtime/partition/index";
import { type AttemptInfo, type AttemptInfoLookup, linkToInvocation } from "./invocation-link.ts";
import { type KeyQueue, positionInKeyQueue } from "./key-queue.ts";
import { limitWaitOf, type QueuePositions } from "./limit-waits.ts";

/**
 * Everything that an invocation waits for, and whether it needs one of these things or all of them.
 */
export interface InvocationWaits {
  readonly waitingFor: readonly WaitingFor[];
  readonly needs: "one" | "all";
  /** The number of further waits, which `waitingFor` has no room for. */
  readonly omitted?: number;
}

/**
 * An invocation, with the partition state and the leader's in-memory data from which its waits are
 * derived.
 */
export interface InspectedInvocation {
  readonly id: InvocationId;
  readonly status: InvocationStatus;
  readonly state: PartitionState;
  readonly attemptOf: AttemptInfoLookup;
  /** The queue of calls that wait for the lock on the invocation's object key. */
  readonly keyQueue: KeyQueue;
  readonly positions?: QueuePositions | undefined;
  readonly isHeld?: ((service: string) => boolean) | undefined;
  /** The scope to which a tenant's token confines the handler. */
  readonly confinedTo?: string | undefined;
}

/** From this protocol version on, handlers report what they await. */
const AWAITING_VERSION = 7;
/**
 * Maximum number of awaited operations (calls, timers, signals and so on) that are listed. A
 * handler may await thousands.
 */
const WAITS_MAX = 100;

export function findInvocationWaits(inspected: InspectedInvocation): InvocationWaits {
  const { id, status, state, attemptOf, positions } = inspected;
  const wait = waitOf(state, id);
  if (wait === undefined) return NOTHING;
  const one = (fields: object): InvocationWaits => ({
    waitingFor: [{ since: formatRfc3339(wait.sinceMs), step_index: null, ...fields } as WaitingFor],
    needs: "all",
  });
  const { reason } = wait;
  switch (reason.kind) {
    case "delay":
      return one({ kind: "start", until: formatRfc3339(reason.untilMs) });
    case "key": {
      const holder = reason.holder && linkToInvocation(state, reason.holder, { attemptOf });
      const position = positionInKeyQueue(inspected.keyQueue, reason.sequence);
      return one({ kind: "lock", holder: holder ?? null, position });
    }
    case "group": {
      const { runner = null, dueMs } = positions?.groups?.get(id) ?? {};
      const until = dueMs === undefined ? null : formatRfc3339(dueMs);
      return one({ kind: "group", mode: reason.mode, runner, until });
    }
    case "held":
      return one({ kind: "release" });
    case "paused-queue":
      return one({ kind: "queue", queue: queueIdOf({ id, ...status.metadata }) });
    case "ticket":
      return one(limitWaitOf(reason.ticket, positions));
    case "scope":
      return one({ kind: "limit", path: reason.path, limit: reason.concurrency ?? null });
    case "paused":
      return one({ kind: "resume" });
    case "suspended":
      return awaited(inspected, wait, reason.awaiting);
    case "invoked":
      // Check `isHeld` for a cluster-wide pause. For a call without a flow-control limit, only the
      // leader's memory shows that pause, not the partition state.
      if (inspected.isHeld?.(status.metadata.target.service)) return one({ kind: "release" });
      return duringAttempt(inspected, wait, attemptOf(id, status)) ?? one({ kind: "slot" });
  }
}

const NOTHING: InvocationWaits = { waitingFor: [], needs: "all" };

/** Returns the waits of the current attempt or its retry, or undefined if no attempt has begun. */
function duringAttempt(
  inspected: InspectedInvocation,
  wait: InvocationWait,
  attempt: AttemptInfo | undefined,
): InvocationWaits | undefined {
  if (attempt === undefined || attempt.phase === "ready") return undefined;
  if (attempt.phase === "running") return awaited(inspected, wait, attempt.lastAwaitingOn);
  const { nextRetryAtMs, lastFailure } = attempt;
  const until = formatRfc3339(Math.floor(nextRetryAtMs ?? inspected.status.modifiedAtMs));
  const { id, state, status } = inspected;
  const retry = status.kind === "invoked" ? status.retry : undefined;
  const isOutage = !retry?.awaitsSuccess && (retry?.skipped ?? retry?.watchedUntilMs) !== undefined;
  const outage = isOutage && { is_outage: true as const };
  const step_index = journalOutlineOf(state, id).entryIndexOf(lastFailure?.relatedCommandIndex);
  return {
    waitingFor: [{ kind: "retry", until, since: null, step_index, ...outage }],
    needs: "all",
  };
}

/**
 * Returns the operations that the handler still awaits, from the tree of awaited results (`future`)
 * that it reported. Without that report, returns the `run` steps in progress or, if there are none
 * and the handler's protocol version has no such reports, all open steps.
 */
function awaited(
  inspected: InspectedInvocation,
  { permits }: InvocationWait,
  future: Future | undefined,
): InvocationWaits {
  const { id, status, state, positions } = inspected;
  const { notifications } = state.journals.index(id);
  const reader = journalOutlineOf(state, id);
  const steps: Step[] = [];
  const waitingFor: WaitingFor[] = [];
  let signalCount = 0;
  if (future === undefined) {
    const open = [...reader.open];
    const own = open.filter(({ kind }) => kind === "run");
    const saysAwaits = "pin" in status && (status.pin?.protocolVersion ?? 0) >= AWAITING_VERSION;
    steps.push(...(own.length > 0 || saysAwaits ? own : open));
  } else {
    const { completions, signals } = flattenFuture(future);
    for (const completion of completions) {
      const step = reader.waitingFor(completion);
      if (step !== undefined) steps.push(step);
    }
    const isOver = completions.length > steps.length && needsOne(future);
    const open = signals.filter((signal) => {
      return signal !== CANCEL_SIGNAL && !notifications.has(keyOf(signal));
    });
    if (isOver) return NOTHING;
    signalCount = open.length;
    for (const signal of open.slice(0, WAITS_MAX))
      waitingFor.push(waitForSignal(inspected, signal));
  }
  for (const step of steps.slice(0, WAITS_MAX - waitingFor.length)) {
    const permit = permits.find(({ completionId }) => reader.waitingFor(completionId) === step);
    const fields = { since: formatRfc3339(step.startMs), step_index: step.index };
    waitingFor.push(
      permit
        ? { ...fields, ...limitWaitOf(permit.ticket, positions) }
        : waitForStep(step, inspected),
    );
  }
  const needs = future !== undefined && needsOne(future) ? "one" : "all";
  const omitted = signalCount + steps.length - waitingFor.length;
  return { waitingFor, needs, ...(omitted > 0 && { omitted }) };
}

function keyOf(signal: number | string): number | string {
  return typeof signal === "number" ? -signal : signal;
}

/**
 * True if the handler awaits any one of several results (as in a race), false if it awaits all. The
 * cancel signal is ignored, and a future that only wraps another is judged by the inner future.
 */
function needsOne({ combinator, completions, signals, namedSignals, nested }: Future): boolean {
  const own = [
    ...completions,
    ...signals.filter((each) => each !== CANCEL_SIGNAL),
    ...namedSignals,
  ];
  const [only] = nested;
  if (own.length === 0 && only !== undefined && nested.length === 1) return needsOne(only);
  return !combinator.startsWith("all-");
}

function waitForSignal({ id, status }: InspectedInvocation, signal: number | string): WaitingFor {
  const name = nameOfSignal(id, signal, rerunTagOf(id, status.metadata));
  const fields = { since: null, step_index: null };
  return typeof signal === "string"
    ? { kind: "signal", signal: name, ...fields }
    : { kind: "awakeable", awakeable: name, ...fields };
}

/**
 * Adds the scope to the name of a stream that the invocation waits to read. The journal does not
 * record that the read inherited the invocation's scope, so this looks for the invocation among the
 * scoped stream's waiters.
 */
function withScope(key: string, { id, status, state, confinedTo }: InspectedInvocation): string {
  const scope = confinedTo ?? status.metadata.target.scope;
  if (scope === undefined) return key;
  const name = stripStreamScopePrefix(key, scope);
  // A tenant's call may run outside its scope, and so in another partition than the stream.
  if (confinedTo !== undefined) return `@${scope}/${name}`;
  const { waiting = [] } = state.streams.head(streamIdOf({ scope, name })) ?? {};
  return waiting.some(({ invocationId }) => invocationId === id) ? `@${scope}/${name}` : key;
}

function waitForStep(
  { kind, name, index, startMs, called, untilMs }: Step,
  inspected: InspectedInvocation,
): WaitingFor {
  const { state, attemptOf } = inspected;
  const fields = { since: formatRfc3339(startMs), step_index: index };
  if (kind === "sleep" && untilMs !== undefined) {
    return {
      kind: "timer",
      name: name === "" ? null : name,
      until: formatRfc3339(untilMs),
      ...fields,
    };
  }
  if (kind === "get-promise") return { kind: "promise", promise: name, ...fields };
  const id = called?.id as InvocationId | null | undefined;
  const target = called?.target ?? null;
  const stream = target?.handler === "read" ? streamNameOfTarget(target) : undefined;
  if (stream !== undefined)
    return { kind: "stream", stream: withScope(stream, inspected), ...fields };
  if (target !== null && isInvocationlessService(target.service)) {
    return { kind: "run", name: name || `${target.service}/${target.handler}`, ...fields };
  }
  if (id !== undefined && id !== null) {
    const link = linkToInvocation(state, id, { attemptOf, target });
    const unknown = { id, service: "", key: null, handler: "", scope: null, state: null };
    return { kind: "call", called: link ?? unknown, ...fields };
  }
  return { kind: "run", name: name === "" ? kind : name, ...fields };
}
