/** Rules that send an event in the record that ends an invocation. */
import { assertPresent } from "#base/assert";
import {
  CANCELED,
  deriveInvocationId,
  END_ERROR_HEADER,
  END_NOTICE_HEADER,
  type EndNotice,
  eventTargetOf,
  type Failure,
  type Header,
  type InvocationId,
  type InvocationMetadata,
  type InvocationResult,
  isEventService,
  KILLED,
} from "#model";
import type { PartitionRule } from "./command.ts";
import { send } from "./messages.ts";
import type { Turn } from "./turn.ts";

/** Sends an event when an invocation of a service ends. */
export interface EventRule {
  readonly kind: "event";
  readonly name: string;
  /** Undefined: every service. */
  readonly service: string | undefined;
  /** Undefined: every handler. */
  readonly handler: string | undefined;
  readonly onCompleted: boolean;
  readonly onFailed: boolean;
  readonly includesResult: boolean;
  readonly destination: string;
  /** How long the event is kept after its delivery. */
  readonly retentionMs: number;
}

/** An invocation that ends in this record. */
interface Ended {
  readonly id: InvocationId;
  readonly status: { readonly metadata: InvocationMetadata };
  readonly result: InvocationResult;
  readonly wasCancelled?: boolean | undefined;
}

/** Larger results are left out, since each rule copies them. */
const RESULT_BYTES_MAX = 512 * 1024;
const NO_RESULT = new Uint8Array(0);

/** A rule book is read for every end, and changes rarely. */
const known = new WeakMap<readonly PartitionRule[], readonly EventRule[]>();

/** The event rules among the rules of a partition. */
export function eventRulesOf(rules: readonly PartitionRule[]): readonly EventRule[] {
  const found = known.get(rules);
  if (found !== undefined) return found;
  const eventRules = rules.filter((rule) => rule.kind === "event");
  known.set(rules, eventRules);
  return eventRules;
}

/** Sends an event for each rule that matches. No rule matches a delivery, so rules cannot loop. */
export function announceEnd(turn: Turn, ended: Ended): void {
  const rules = turn.state.rules();
  if (rules.length === 0) return;
  const { service, handler } = ended.status.metadata.target;
  if (isEventService(service)) return;
  const hasFailed = ended.result.kind === "failure";
  for (const rule of eventRulesOf(rules)) {
    const isMeant = (rule.service ?? service) === service && (rule.handler ?? handler) === handler;
    if (isMeant && (hasFailed ? rule.onFailed : rule.onCompleted)) sendEvent(turn, rule, ended);
  }
}

function sendEvent(turn: Turn, rule: EventRule, ended: Ended): void {
  const { id, result } = ended;
  const { target: source, traceParent } = ended.status.metadata;
  const hasResult =
    result.kind === "success" && rule.includesResult && result.value.length <= RESULT_BYTES_MAX;
  const notice: EndNotice = {
    rule: rule.name,
    invocationId: id,
    service: source.service,
    handler: source.handler,
    key: source.key,
    scope: source.scope,
    endedAtMs: turn.nowMs,
    failure:
      result.kind === "failure"
        ? { code: result.failure.code, reason: reasonOf(result.failure, ended) }
        : undefined,
    omitsResult: result.kind === "success" && !hasResult,
  };
  const headers: Header[] = [[END_NOTICE_HEADER, JSON.stringify(notice)]];
  if (result.kind === "failure" && rule.includesResult) {
    headers.push([END_ERROR_HEADER, result.failure.message]);
  }
  const target = eventTargetOf(rule.destination, source.key ?? id);
  // An id can end more than once, when it is used again after its retention.
  const identity = `${id}/${turn.nowMs}/${turn.state.nextSequence()}`;
  const eventId = deriveInvocationId({ target, idempotencyKey: identity });
  const request = {
    id: assertPresent(eventId, "an idempotency key determines the invocation id"),
    target,
    headers,
    payload: hasResult ? result.value : NO_RESULT,
    idempotencyKey: undefined,
    limitKey: undefined,
    executionTimeMs: undefined,
    retention: { completionMs: rule.retentionMs, journalMs: rule.retentionMs },
    invokedBy: { kind: "service", invocationId: id, target: source } as const,
    traceParent,
  };
  send(turn, { kind: "invoke", request, sink: undefined });
}

function reasonOf(failure: Failure, { wasCancelled }: Ended): "error" | "cancelled" | "killed" {
  if (failure === KILLED) return "killed";
  return failure === CANCELED || wasCancelled === true ? "cancelled" : "error";
}
