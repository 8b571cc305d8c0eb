/**
 * Derives the ids of outgoing events, and applies the rules that send an event when an invocation
 * ends or is paused.
 */
import { assertPresent } from "#base/assert";
import {
  CANCELED,
  deriveInvocationId,
  END_ERROR_HEADER,
  END_NOTICE_HEADER,
  eventTargetOf,
  type Failure,
  type Header,
  type InvocationEndNotice,
  type InvocationId,
  type InvocationMetadata,
  type InvocationRequest,
  type InvocationResult,
  type InvocationStatus,
  type InvocationTarget,
  isEventService,
  KILLED,
  xxh3,
} from "#core/model/index";
import type { PartitionRule } from "./command.ts";
import { keepsLineages, lineageAtEnd, stableNameOf } from "./lineage.ts";
import { send } from "./messages.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { Turn } from "./turn.ts";

/** Sends an event when an invocation of a service ends, or is paused. */
export interface EventRule {
  readonly kind: "event";
  readonly name: string;
  /** If undefined, the rule matches every service. */
  readonly service: string | undefined;
  /** If undefined, the rule matches every handler. */
  readonly handler: string | undefined;
  readonly onCompleted: boolean;
  readonly onFailed: boolean;
  readonly onPaused?: boolean | undefined;
  readonly includesResult: boolean;
  readonly destination: string;
  /** The time for which the event is retained after its delivery. */
  readonly retentionMs: number;
}

/** An invocation that ends in this record. */
export interface EndedInvocation {
  readonly id: InvocationId;
  readonly status: Pick<InvocationStatus, "kind" | "metadata">;
  readonly result: InvocationResult;
  readonly wasCancelled?: boolean | undefined;
}

type Contents = Pick<InvocationRequest, "headers" | "payload">;
type Notice = Contents & { readonly notice: InvocationEndNotice };
type Identity = Pick<InvocationRequest, "id" | "target">;

/** A result of more bytes than this is left out of events, since each matching rule copies it. */
const RESULT_BYTES_MAX = 512 * 1024;
const NO_RESULT = new Uint8Array(0);

/**
 * Caches the event rules in each list of partition rules. They are needed whenever an invocation
 * ends, and rarely change.
 */
const known = new WeakMap<readonly PartitionRule[], readonly EventRule[]>();

/** The event rules among the rules of a partition. */
export function eventRulesOf(rules: readonly PartitionRule[]): readonly EventRule[] {
  const found = known.get(rules);
  if (found !== undefined) return found;
  const eventRules = rules.filter((rule) => rule.kind === "event");
  known.set(rules, eventRules);
  return eventRules;
}

/** Sends an event for each event rule that matches the end of an invocation. */
export function sendEndEvents(turn: Turn, ended: EndedInvocation): void {
  const rules = turn.state.rules();
  if (rules.length === 0) return;
  const hasFailed = ended.result.kind === "failure";
  for (const rule of eventRulesOf(rules)) {
    const isMeant = covers(rule, ended.status.metadata.target);
    if (isMeant && (hasFailed ? rule.onFailed : rule.onCompleted)) sendEvent(turn, rule, ended);
  }
}

/**
 * Sends an event for each rule that matches the pause of an invocation.
 *
 * @param failure the failure of the last attempt; undefined if an operator paused it without one
 */
export function sendPauseEvents(
  turn: Turn,
  { id, status: { metadata } }: Pick<EndedInvocation, "id" | "status">,
  failure: Failure | undefined,
): void {
  for (const rule of eventRulesOf(turn.state.rules())) {
    if (rule.onPaused !== true || !covers(rule, metadata.target)) continue;
    const notice: InvocationEndNotice = {
      ...subjectOf(turn, rule, id, metadata.target),
      failure: failure && { code: failure.code, reason: "error" },
      isPaused: true,
      omitsResult: false,
    };
    const headers: Header[] =
      failure && rule.includesResult ? [[END_ERROR_HEADER, failure.message]] : [];
    const target = eventTargetOf(rule.destination, eventKeyOf(turn, id, metadata));
    // Each pause gets a new event id, even if a restored cluster repeats the same pause.
    const identity = { target, id: uniqueIdOf(turn, target, id) };
    sendNotice(turn, rule, { id, metadata }, { ...identity, notice, headers, payload: NO_RESULT });
  }
}

/** Whether a rule puts the results or errors of a handler into its events. */
export function eventsIncludeResultOf(
  rules: readonly PartitionRule[],
  target: InvocationTarget,
): boolean {
  return eventRulesOf(rules).some((rule) => rule.includesResult && covers(rule, target));
}

/**
 * Returns whether a rule matches a target. No rule matches event deliveries, so rules cannot loop.
 */
function covers(rule: EventRule, { service, handler }: InvocationTarget): boolean {
  const isNamed = (rule.service ?? service) === service && (rule.handler ?? handler) === handler;
  return isNamed && !isEventService(service);
}

/**
 * Derives the id of an event, so that a restored cluster that repeats the event gives it the same
 * id. The handler may decide differently after the restore, so other contents give another id.
 *
 * @param origin distinguishes the event from all other events of the cluster
 */
export function eventIdOf(
  origin: string,
  { target, headers, payload }: { readonly target: InvocationTarget } & Contents,
): InvocationId {
  return idOf(target, JSON.stringify([origin, headers, `${xxh3(payload)}`]));
}

/**
 * Returns the invocation ids of the outgoing events among these messages, for prefetching. The ids
 * are deterministic, so an invocation with such an id may already exist.
 */
export function eventIdsIn(messages: readonly OutboxMessage[]): readonly InvocationId[] {
  return messages.flatMap((each) =>
    each.kind === "invoke" && isEventService(each.request.target.service) ? each.request.id : [],
  );
}

/**
 * Returns the scope of the invocation that sends an outgoing event. The event stores it in a field
 * of its own, since its `invokedBy` no longer names the sender after a restart.
 */
export function senderScopeOf(turn: Turn, request: InvocationRequest): string | undefined {
  const { target, invokedBy } = request;
  const isEvent = invokedBy.kind === "service" && isEventService(target.service);
  return isEvent && keepsLineages(turn.state) ? invokedBy.target.scope : undefined;
}

function sendEvent(turn: Turn, rule: EventRule, ended: EndedInvocation): void {
  const { id, result } = ended;
  const { metadata } = ended.status;
  const hasResult =
    result.kind === "success" && rule.includesResult && result.value.length <= RESULT_BYTES_MAX;
  const notice: InvocationEndNotice = {
    ...subjectOf(turn, rule, id, metadata.target),
    failure:
      result.kind === "failure"
        ? { code: result.failure.code, reason: reasonOf(result.failure, ended) }
        : undefined,
    omitsResult: result.kind === "success" && !hasResult,
  };
  const hasError = result.kind === "failure" && rule.includesResult;
  const headers: Header[] = hasError ? [[END_ERROR_HEADER, result.failure.message]] : [];
  const payload = hasResult ? result.value : NO_RESULT;
  const contents = { notice, headers, payload };
  sendNotice(
    turn,
    rule,
    { id, metadata },
    { ...identify(turn, rule, ended, contents), ...contents },
  );
}

function subjectOf(turn: Turn, rule: EventRule, id: InvocationId, target: InvocationTarget) {
  const { service, handler, key, scope } = target;
  return { rule: rule.name, invocationId: id, service, handler, key, scope, endedAtMs: turn.nowMs };
}

function sendNotice(
  turn: Turn,
  rule: EventRule,
  { id, metadata }: { readonly id: InvocationId; readonly metadata: InvocationMetadata },
  { notice, headers, ...event }: Identity & Notice,
): void {
  const { target: source, traceParent } = metadata;
  const request = {
    ...event,
    headers: [[END_NOTICE_HEADER, JSON.stringify(notice)] as const, ...headers],
    idempotencyKey: undefined,
    limitKey: undefined,
    executionTimeMs: undefined,
    retention: { completionMs: rule.retentionMs, journalMs: rule.retentionMs },
    invokedBy: { kind: "service", invocationId: id, target: source } as const,
    traceParent,
    flow: undefined,
  };
  send(turn, { kind: "invoke", request, sink: undefined });
}

function identify(
  turn: Turn,
  { destination }: EventRule,
  { id, status }: EndedInvocation,
  { notice, ...contents }: Notice,
): Identity {
  const { metadata } = status;
  const target = eventTargetOf(destination, eventKeyOf(turn, id, metadata));
  // Before the cluster's format has lineages (names that survive a restore), generate a unique
  // event id. The invocation id would not do: it can be reused, and so end more than once.
  if (!keepsLineages(turn.state)) return { target, id: uniqueIdOf(turn, target, id) };
  const stableNotice = {
    ...notice,
    invocationId: lineageAtEnd(turn, id, status),
    endedAtMs: undefined,
  };
  return { target, id: eventIdOf(JSON.stringify(stableNotice), { target, ...contents }) };
}

/**
 * Returns the key by which an invocation's events are ordered: its object key, or else its id or
 * lineage. The key is part of the event's id. Receivers never see a lineage; they get the
 * invocation id.
 */
function eventKeyOf(turn: Turn, id: InvocationId, metadata: InvocationMetadata): string {
  return metadata.target.key ?? (keepsLineages(turn.state) ? stableNameOf(id, metadata) : id);
}

function uniqueIdOf(turn: Turn, target: InvocationTarget, about: InvocationId): InvocationId {
  return idOf(target, `${about}/${turn.nowMs}/${turn.state.nextSequence()}`);
}

function idOf(target: InvocationTarget, idempotencyKey: string): InvocationId {
  const id = deriveInvocationId({ target, idempotencyKey });
  return assertPresent(id, "an idempotency key determines the invocation id");
}

function reasonOf(
  failure: Failure,
  { wasCancelled }: EndedInvocation,
): "error" | "cancelled" | "killed" {
  if (failure === KILLED) return "killed";
  return failure === CANCELED || wasCancelled === true ? "cancelled" : "error";
}
