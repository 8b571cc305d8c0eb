/**
 * The fields of flow control that a recording must show. Most of them are optional, so the kinds of
 * `coverage.ts` would miss them. Another field in one of these types does not compile here.
 */
import type {
  AttemptEvent,
  CallGroup,
  GroupMembership,
  GroupPolicy,
  PermitRequest,
  SourceRecordPosition,
} from "#core/model/index";
import type { LevelBlock } from "#core/state-machine/flow-control/limit-tables";
import type {
  Claims,
  HeldTicket,
  Permit,
  Ticket,
  TicketMessageOf,
} from "#core/state-machine/flow-control/tickets";
import type { WaitsFeatureRule } from "#core/state-machine/flow-control/wait-rule";
import type { GroupJoinRequest, SourceOrderState } from "#core/state-machine/groups/group-row";
import type { Command, CommandOf, GroupMember } from "#core/state-machine/index";
import type { TestPartition } from "#fixtures/partition";
import { CALL_GROUP_LAYOUT } from "#runtime/partition-store/rows/group-rows";
import {
  BLOCKED_LIMIT_LAYOUT,
  LIMIT_CLAIMS_LAYOUT,
} from "#runtime/partition-store/rows/limit-rows";

/** The fields that may be missing or empty. */
type Sparse<T> = {
  [Key in keyof T]-?: undefined extends T[Key]
    ? Key
    : T[Key] extends readonly unknown[]
      ? Key
      : never;
}[keyof T];
type Every<Name extends PropertyKey> = Readonly<Record<Name, true>>;

const NAMES = {
  ticket: {
    charge: true,
    nextLimit: true,
    nextCost: true,
    isPlaceholder: true,
    isYielded: true,
    mayOverspend: true,
    minCost: true,
    refusesWhenSpent: true,
    isRetry: true,
    scope: true,
  } satisfies Every<Sparse<Ticket>>,
  held: {
    permit: true,
    askedMs: true,
    queuesWithStarts: true,
    isDeferred: true,
    mayBeUsed: true,
  } satisfies Every<Sparse<HeldTicket>>,
  purpose: {
    run: true,
    kept: true,
    permit: true,
    charge: true,
    placeholder: true,
  } satisfies Every<HeldTicket["purpose"]>,
  permit: {
    cost: true,
    completionId: true,
    askedMs: true,
    dueMs: true,
    calleeId: true,
    maxWaitMs: true,
    freesOnBackOff: true,
    paidMs: true,
    isUnused: true,
  } satisfies Every<Sparse<Permit>>,
  // Only format 5 stores `wanted`.
  claims: {
    tickets: true,
    reservations: true,
    permits: true,
    awaited: true,
    askNumber: true,
    senders: true,
    used: true,
    leaseUntilMs: true,
    lostLeases: true,
    isInterrupted: true,
    refusal: true,
    refusedPermits: true,
    billableSteps: true,
  } satisfies Every<Exclude<Sparse<Claims>, "wanted">>,
  block: { unit: true, untilMs: true, tag: true, needs: true } satisfies Every<Sparse<LevelBlock>>,
  receipt: { isBehind: true, lacks: true } satisfies Every<Sparse<TicketMessageOf<"queue-ticket">>>,
  acquire: { cost: true, priority: true, maxWaitMs: true, freesOnBackOff: true } satisfies Every<
    Sparse<Extract<PermitRequest, { kind: "acquire" }>>
  >,
  refusal: { budget: true } satisfies Every<Sparse<TicketMessageOf<"refuse-ticket">>>,
  rule: {
    handlerLimits: true,
    released: true,
    limitScopes: true,
    isolatesFailures: true,
    refundsPauses: true,
    sparesSends: true,
  } satisfies Every<Sparse<WaitsFeatureRule>>,
  group: {
    isOfKey: true,
    isAwaited: true,
    isSequel: true,
    runId: true,
    isRefused: true,
  } satisfies Every<Exclude<Sparse<CallGroup>, keyof GroupPolicy | "items" | "parts" | "position">>,
  source: { last: true, held: true } satisfies Every<Sparse<SourceOrderState>>,
  position: { previous: true } satisfies Every<Sparse<SourceRecordPosition>>,
  joining: { handler: true, isRepeat: true, heldAtMs: true } satisfies Every<
    Sparse<GroupJoinRequest>
  >,
  flow: { refusable: true, user: true, tenant: true, scopeLevel: true, isShared: true },
  seat: { isCounted: true, replacedAtMs: true } satisfies Every<Sparse<GroupMembership>>,
  member: {
    call: true,
    priority: true,
    sender: true,
    isSequel: true,
    isOfKey: true,
    isOfTenant: true,
  } satisfies Every<Exclude<Sparse<GroupMember>, "isRecord">>,
  review: { reviewed: true, held: true, neverStarted: true, passing: true } satisfies Every<
    Sparse<CommandOf<"review-claims">>
  >,
  failure: { mayLackSteps: true },
  pause: { neverStarted: true },
  ask: { mayLackSteps: true } satisfies Every<
    Sparse<Extract<AttemptEvent, { kind: "ask-limits" }>>
  >,
};

export const LIMIT_FIELDS: readonly string[] = Object.entries(NAMES).flatMap(([group, names]) =>
  Object.keys(names).map((name) => `${group}.${name}`),
);

/** The fields that have a value in some record, or in a row at the end; flushes. */
export async function findLimitFields(partition: TestPartition): Promise<readonly string[]> {
  const found = partition.records.flatMap(({ record }) => fieldsOfCommand(record.command));
  const tables = await partition.tables();
  for await (const [, block] of tables.scan(BLOCKED_LIMIT_LAYOUT))
    found.push(...fieldsOf("block", block));
  for await (const [, { waiting, sources = [] }] of tables.scan(CALL_GROUP_LAYOUT)) {
    found.push(...sources.flatMap((source) => fieldsOf("source", source)));
    for (const held of sources.flatMap((source) => source.held)) {
      found.push(...fieldsOf("joining", held), ...fieldsOf("position", held.group.position ?? {}));
    }
    found.push(...waiting.flatMap((member) => fieldsOf("member", member)));
  }
  for await (const [, { metadata }] of tables.invocations()) {
    found.push(...fieldsOf("group", metadata.flow?.group ?? {}));
    found.push(...fieldsOf("flow", metadata.flow ?? {}));
    found.push(...fieldsOf("seat", metadata.seat ?? {}));
  }
  for await (const [, claims] of tables.scan(LIMIT_CLAIMS_LAYOUT)) {
    found.push(...fieldsOf("claims", claims));
    for (const permit of claims.permits) found.push(...fieldsOf("permit", permit));
    for (const held of claims.tickets) {
      found.push(...fieldsOf("held", held), ...fieldsOf("ticket", held.ticket));
      found.push(`purpose.${held.purpose}`);
    }
  }
  return found;
}

function fieldsOfCommand(command: Command): readonly string[] {
  switch (command.kind) {
    case "review-claims":
      return fieldsOf("review", command);
    case "update-rules":
      return command.rules.flatMap((rule) => (rule.kind === "waits" ? fieldsOf("rule", rule) : []));
    case "deliver":
      return command.items.flatMap(({ message }) => {
        if (message.kind === "refuse-ticket") return fieldsOf("refusal", message);
        return message.kind === "queue-ticket" ? fieldsOf("receipt", message) : [];
      });
    case "attempt-event":
      return command.events.flatMap(fieldsOfEvent);
    default:
      return [];
  }
}

function fieldsOfEvent(event: AttemptEvent): readonly string[] {
  if (event.kind === "ask-limits") return fieldsOf("ask", event);
  if (event.kind === "pause") return fieldsOf("pause", event);
  if (event.kind === "fail-attempt") return fieldsOf("failure", event.limits ?? {});
  return event.kind === "command" && event.command.kind === "permit"
    ? fieldsOf("acquire", event.command.request)
    : [];
}

function fieldsOf(group: keyof typeof NAMES, value: object): string[] {
  return Object.entries(value)
    .filter(([, field]) => (Array.isArray(field) ? field.length > 0 : field !== undefined))
    .map(([name]) => `${group}.${name}`);
}
