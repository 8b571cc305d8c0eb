/**
 * Stored form of flow-control tickets (requests for capacity) and of the rows that limits keep.
 * Field numbers are never reused.
 */

import {
  bool,
  bytes,
  type Codec,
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
import type { BudgetStatus } from "#core/model/flow/budget-status";
import type { LimitScopes } from "#core/model/flow/limit-scopes";
import type { AttemptFailureReport, BackOffError } from "#core/model/index";
import type { BackOff, Caller } from "#core/state-machine/flow-control/coordinator/back-off";
import type { BudgetUse, Meter, RateUse } from "#core/state-machine/flow-control/coordinator/meter";
import type {
  CoordinatorTicket,
  FairQueueNode,
  LevelBlock,
  QueuedTicket,
  QueuePosition,
  TicketQueue,
} from "#core/state-machine/flow-control/limit-tables";
import type {
  Claims,
  HeldTicket,
  Permit,
  PlannedTicket,
  Reservation,
  Ticket,
  TicketMessageOf,
  TicketOutcome,
  UsageSettlement,
  WaitingSend,
} from "#core/state-machine/flow-control/tickets";
import type { HandlerLimit, WaitsFeatureRule } from "#core/state-machine/flow-control/wait-rule";
import { calendarPeriodCodec, costAmountCodec } from "./flow-codec.ts";
import { failureCodec, invocationIdCodec, optionalList } from "./model-codec.ts";

const scratch = new Uint8Array(8);
const view = new DataView(scratch.buffer);

/** A floating-point number, stored as its eight bytes. */
const double: Codec<number> = {
  wireType: 2,
  write: (writer, value) => {
    view.setFloat64(0, value);
    bytes.write(writer, scratch);
  },
  read: (reader) => {
    scratch.set(bytes.read(reader));
    return view.getFloat64(0);
  },
};

export const attemptFailureReportCodec = message<AttemptFailureReport>({
  freesSlots: field(1, bool),
  neverStarted: field(2, bool),
  word: optional(3, string),
  delayMs: optional(4, uint),
  concerns: optional(5, string),
  spared: optionalList(6, string),
  mayLackSteps: optional(7, bool),
});

export const backOffErrorCodec = message<BackOffError>({
  word: field(1, string),
  delayMs: optional(2, uint),
  concerns: optional(3, string),
  spared: optionalList(4, string),
});

const ticketCodec = message<Ticket>({
  invocationId: field(1, invocationIdCodec),
  number: field(2, uint),
  path: field(3, string),
  priority: field(4, uint),
  slotLevels: field(5, uint),
  charge: repeated(6, costAmountCodec),
  kind: field(7, stringEnum("new", "patient", "again")),
  nextLimit: optional(8, string),
  isPlaceholder: optional(9, bool),
  isYielded: optional(10, bool),
  mayOverspend: optional(11, bool),
  minCost: optional(12, costAmountCodec),
  refusesWhenSpent: optional(13, bool),
  nextCost: optionalList(14, costAmountCodec),
  isRetry: optional(15, bool),
  scope: optional(16, string),
});

const outcomeCodec = union<TicketOutcome>({
  passed: variant(1, {}),
  failed: variant(2, {}),
  rejected: variant(3, { word: field(1, string), delayMs: optional(2, uint) }),
});

const settlementCodec = message<UsageSettlement>({
  grantedMs: field(1, uint),
  reserved: repeated(2, costAmountCodec),
  used: repeated(3, costAmountCodec),
});

const addressed = { targetId: field(1, invocationIdCodec), number: field(2, uint) };

/** The codecs of the outbox messages about tickets. They are variants of `outboxMessageCodec`. */
export const ticketMessageVariants = {
  "ask-ticket": variant<TicketMessageOf<"ask-ticket">>(10, {
    targetId: field(1, invocationIdCodec),
    ticket: field(2, ticketCodec),
    isForced: field(3, bool),
    wantsReceipt: field(4, bool),
    isRepeated: field(5, bool),
  }),
  "report-ticket": variant<TicketMessageOf<"report-ticket">>(11, {
    ...addressed,
    invocationId: field(3, invocationIdCodec),
    path: field(4, string),
    hasStarted: field(5, bool),
    ends: field(6, bool),
    outcome: optional(7, outcomeCodec),
    settlements: repeated(8, settlementCodec),
  }),
  "grant-ticket": variant<TicketMessageOf<"grant-ticket">>(12, {
    ...addressed,
    path: field(3, string),
    grantedMs: field(4, uint),
  }),
  "queue-ticket": variant<TicketMessageOf<"queue-ticket">>(13, {
    ...addressed,
    isBehind: optional(3, bool),
    lacks: optional(4, costAmountCodec),
  }),
  "refuse-ticket": variant<TicketMessageOf<"refuse-ticket">>(14, {
    ...addressed,
    cause: field(3, stringEnum("max-waiting", "dropped", "max-wait", "budget", "cost")),
    message: field(4, string),
    retryAfterMs: field(5, uint),
    budget: optional(
      6,
      message<BudgetStatus>({
        level: field(1, string),
        unit: field(2, string),
        amount: field(3, uint),
        left: field(4, uint),
        per: field(5, calendarPeriodCodec),
        resetsAtMs: field(6, uint),
      }),
    ),
  }),
};

const wanted = {
  ticket: field(1, ticketCodec),
  purpose: field(2, stringEnum("run", "kept", "permit", "charge", "placeholder")),
  permit: optional(3, string),
};

const heldCodec = message<HeldTicket>({
  ...wanted,
  state: field(4, stringEnum("asked", "granted", "started")),
  grantedIndex: field(5, uint),
  askedMs: optional(6, uint),
  queuesWithStarts: optional(7, bool),
  isDeferred: optional(8, bool),
  mayBeUsed: optional(9, bool),
});

const reservationCodec = message<Reservation>({
  number: field(1, uint),
  path: field(2, string),
  permit: optional(3, string),
  grantedMs: field(4, uint),
  reserved: repeated(5, costAmountCodec),
});

export const permitCodec = message<Permit>({
  name: field(1, string),
  path: field(2, string),
  cost: repeated(3, costAmountCodec),
  priority: field(4, uint),
  completionId: optional(5, uint),
  askedMs: optional(6, uint),
  dueMs: optional(7, uint),
  maxWaitMs: optional(8, uint),
  calleeId: optional(9, invocationIdCodec),
  freesOnBackOff: optional(10, bool),
  paidMs: optional(11, uint),
  isUnused: optional(12, bool),
});

const senderCodec = message<WaitingSend>({
  epoch: field(1, uint),
  sequence: field(2, uint),
  status: field(3, stringEnum("accepted", "previously-accepted")),
});

export const claimsCodec = message<Claims>({
  tickets: repeated(1, heldCodec),
  wanted: repeated(2, message<PlannedTicket>(wanted)),
  reservations: repeated(3, reservationCodec),
  permits: repeated(4, permitCodec),
  awaited: optional(5, uint),
  owesStart: field(6, bool),
  holdsSlots: field(7, bool),
  goIndex: field(8, uint),
  askNumber: optional(9, uint),
  senders: optionalList(10, senderCodec),
  used: repeated(11, costAmountCodec),
  leaseUntilMs: optional(12, uint),
  lostLeases: optional(13, uint),
  isInterrupted: optional(14, bool),
  refusal: optional(15, failureCodec),
  refusedPermits: optional(
    16,
    message<NonNullable<Claims["refusedPermits"]>>({
      names: repeated(1, string),
      failure: field(2, failureCodec),
      ending: field(3, failureCodec),
    }),
  ),
  billableSteps: optional(17, uint),
});

const handlerLimitCodec = message<HandlerLimit>({
  service: field(1, string),
  handler: field(2, string),
  path: field(3, string),
});

export const waitRuleCodec = message<Omit<WaitsFeatureRule, "kind">>({
  handlerLimits: repeated(1, handlerLimitCodec),
  released: repeated(2, string),
  limitScopes: optional(
    3,
    message<LimitScopes>({ shared: repeated(1, string), scoped: repeated(2, string) }),
  ),
  isolatesFailures: optional(4, bool),
  refundsPauses: optional(5, bool),
  sparesSends: optional(6, bool),
});

export const coordinatorTicketCodec = message<CoordinatorTicket>({
  ticket: field(1, ticketCodec),
  place: optional(2, message<QueuePosition>({ lane: field(1, string), number: field(2, uint) })),
  sinceMs: field(3, uint),
  pendingLevels: field(4, uint),
  probeLevels: field(5, uint),
});

export const queuedTicketCodec = message<QueuedTicket>({
  ticket: field(1, ticketCodec),
  sinceMs: field(2, uint),
  before: field(3, uint),
  after: field(4, uint),
});

const queueCodec = message<TicketQueue>({
  first: field(1, uint),
  last: field(2, uint),
  sinceMs: field(3, uint),
  dueMs: optional(4, uint),
});

export const fairQueueNodeCodec = message<FairQueueNode>({
  waiting: field(1, uint),
  turn: field(2, double),
  present: field(3, double),
  sequence: field(4, uint),
  lane: optional(5, queueCodec),
});

export const levelBlockCodec = message<LevelBlock>({
  path: field(1, string),
  cause: field(2, stringEnum("concurrency", "rate", "budget", "back-off", "work")),
  unit: optional(3, string),
  untilMs: optional(4, uint),
  tag: optional(5, string),
  needs: optional(6, uint),
});

const rateUseCodec = message<RateUse>({
  unit: field(1, string),
  periodMs: field(2, uint),
  fromMs: field(3, uint),
  paceMs: field(4, double),
  slices: repeated(5, pair(uint, uint)),
});

const budgetUseCodec = message<BudgetUse>({
  unit: field(1, string),
  per: field(2, calendarPeriodCodec),
  fromMs: field(3, uint),
  untilMs: field(4, uint),
  spent: field(5, uint),
});

const backOffCodec = message<BackOff>({
  sinceMs: field(1, uint),
  closedAtMs: field(2, uint),
  closedUntilMs: field(3, uint),
  delayMs: field(4, uint),
  width: field(5, uint),
  allowance: field(6, uint),
  lastGrantMs: field(7, uint),
  closedBy: optional(
    8,
    message<Caller>({
      invocationId: field(1, invocationIdCodec),
      path: field(2, string),
      scope: optional(3, string),
    }),
  ),
  contradictedMs: optional(9, uint),
  suspects: optionalList(10, string),
  ignoredMs: optional(11, uint),
  otherStartMs: optional(12, uint),
});

export const meterCodec = message<Meter>({
  pending: repeated(1, costAmountCodec),
  rates: repeated(2, rateUseCodec),
  budgets: repeated(3, budgetUseCodec),
  backOff: optional(4, backOffCodec),
});
