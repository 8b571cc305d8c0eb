/**
 * The messages between invocations and the coordinators of their limits, and the claims that
 * invocations store.
 */
import type { BudgetStatus } from "#core/model/flow/budget-status";
import { placementNameOf } from "#core/model/flow/limit-scopes";
import {
  type CostAmounts,
  type Failure,
  type InvocationId,
  type InvocationStatus,
  invocationIdFromParts,
  type RefusedPermits,
  writeKeyedPartitionKey,
} from "#core/model/index";
import type { RequestId } from "../command.ts";

/**
 * A request for capacity under a limit. It belongs to one invocation, and is returned at the latest
 * when that ends.
 */
export interface Ticket {
  readonly invocationId: InvocationId;
  /** Unique among all tickets that this invocation id ever has. */
  readonly number: number;
  readonly path: string;
  readonly priority: number;
  /**
   * Bit set of the limit path's prefixes on which the ticket takes a concurrency slot: bit 0 for
   * the first component, and so on.
   */
  readonly slotLevels: number;
  /**
   * The units to reserve from rates and budgets, including the unit `calls`. Empty if the ticket
   * only needs slots, as when an invocation resumes.
   */
  readonly charge: CostAmounts;
  /**
   * Determines when the limit may refuse the ticket.
   * - `new`: at any time until it is granted.
   * - `patient`: only on arrival, and only if the client that sent the call waits for that
   *   decision.
   * - `again`: only if `isRetry` is set, since the invocation has run before.
   */
  readonly kind: "new" | "patient" | "again";
  /**
   * If this ticket is for a scope: the limit that the call will request capacity from next. See
   * `leases.ts`.
   */
  readonly nextLimit?: string | undefined;
  /**
   * The units that the call will request from `nextLimit`. Set only if this ticket's `charge` is
   * empty.
   */
  readonly nextCost?: CostAmounts | undefined;
  /**
   * True if the ticket is a placeholder for the scope's slot that a call gave back while it waits
   * for another limit. The slot counts as taken only for new tickets with the same `nextLimit` and
   * priority, and is free for all others.
   */
  readonly isPlaceholder?: boolean | undefined;
  /**
   * Set on a placeholder ticket whose call waits for a budget. The placeholder then counts only
   * against tickets that cost at least this much.
   */
  readonly minCost?: CostAmounts[number] | undefined;
  /**
   * True if this limit has granted the call before and the call gave the grant back. The ticket
   * then goes ahead of new calls.
   */
  readonly isYielded?: boolean | undefined;
  /** True if the call cleans up, or was interrupted. Budgets charge it, but do not block it. */
  readonly mayOverspend?: boolean | undefined;
  /**
   * True for a new permit of a cancelled call. A spent budget then refuses the ticket, even if its
   * rule lets calls wait.
   */
  readonly refusesWhenSpent?: boolean | undefined;
  /** True if the ticket pays for a retry. A spent budget with `refuse` then refuses it. */
  readonly isRetry?: boolean | undefined;
  /** The call's scope, if its limit backs off. That tells tenants apart if the path does not. */
  readonly scope?: string | undefined;
}

/** The bit set that contains all three prefixes of a limit path. */
export const ALL_LEVEL_BITS = 0b111;

/** The outcome of the work under a ticket, which determines whether the limit backs off. */
export type TicketOutcome =
  | { readonly kind: "passed" }
  | { readonly kind: "failed" }
  | { readonly kind: "rejected"; readonly word: string; readonly delayMs: number | undefined };

/**
 * Corrects the units that a grant reserved to those actually used. A unit that `used` does not list
 * stays as reserved.
 */
export interface UsageSettlement {
  readonly grantedMs: number;
  readonly reserved: CostAmounts;
  readonly used: CostAmounts;
}

/** The reasons why a coordinator refuses a ticket. */
export type RefusalCause = "max-waiting" | "dropped" | "max-wait" | "budget" | "cost";

/**
 * The messages of flow control. Each is safe to deliver twice, which the repair after a restore
 * relies on.
 */
export type TicketMessage =
  | {
      readonly kind: "ask-ticket";
      /** An id in the coordinator's partition. */
      readonly targetId: InvocationId;
      readonly ticket: Ticket;
      /**
       * Grant the ticket immediately, even beyond the limit. Used, for example, when it would wait
       * for capacity that its own invocation holds.
       */
      readonly isForced: boolean;
      /**
       * Asks the coordinator for a `queue-ticket` response if it queues the ticket, for example
       * because a caller waits to learn whether it is refused.
       */
      readonly wantsReceipt: boolean;
      /**
       * True if the request is sent again for repair, so the coordinator may have the ticket
       * already.
       */
      readonly isRepeated: boolean;
    }
  | {
      readonly kind: "report-ticket";
      /** An id in the coordinator's partition. */
      readonly targetId: InvocationId;
      readonly invocationId: InvocationId;
      readonly number: number;
      readonly path: string;
      /**
       * Whether the granted work has started. The coordinator reads this only from the first report
       * after the grant.
       */
      readonly hasStarted: boolean;
      readonly ends: boolean;
      readonly outcome: TicketOutcome | undefined;
      readonly settlements: readonly UsageSettlement[];
    }
  | {
      readonly kind: "grant-ticket";
      readonly targetId: InvocationId;
      readonly number: number;
      readonly path: string;
      /** The time of the grant, by the coordinator's clock. */
      readonly grantedMs: number;
    }
  | {
      readonly kind: "queue-ticket";
      readonly targetId: InvocationId;
      readonly number: number;
      /**
       * True if the ticket's call gave back an earlier grant, and another such ticket is queued
       * ahead of it.
       */
      readonly isBehind?: boolean | undefined;
      /**
       * The ticket's cost that a budget cannot cover yet, accurate to 1 % of the budget. Undefined
       * if the ticket waits for another reason.
       */
      readonly lacks?: CostAmounts[number] | undefined;
    }
  | {
      readonly kind: "refuse-ticket";
      readonly targetId: InvocationId;
      readonly number: number;
      readonly cause: RefusalCause;
      readonly message: string;
      readonly retryAfterMs: number;
      /** The budget that is spent. Refusals from before format 6 do not have it. */
      readonly budget?: BudgetStatus | undefined;
    };

export type TicketMessageOf<Kind extends TicketMessage["kind"]> = Extract<
  TicketMessage,
  { readonly kind: Kind }
>;

/** A ticket that an invocation plans to request, and what it needs the ticket for. */
export interface PlannedTicket {
  readonly ticket: Ticket;
  /**
   * The reason why the invocation needs the ticket:
   * - `run` lets the invocation run.
   * - `kept` holds slots until the invocation ends.
   * - `permit` backs a permit.
   * - `charge` pays for the permits of a path again before a retry.
   * - `placeholder` stays in the scope while the invocation waits for its limit.
   */
  readonly purpose: "run" | "kept" | "permit" | "charge" | "placeholder";
  /** The name of the permit that the ticket backs, if any. */
  readonly permit: string | undefined;
}

/** A ticket that the invocation has sent to its coordinator. */
export interface HeldTicket extends PlannedTicket {
  readonly state: "asked" | "granted" | "started";
  /** Log index of the record in this partition that received the grant; 0 until then. */
  readonly grantedIndex: number;
  /** The time of the request. Tickets from format 5 have none. */
  readonly askedMs?: number | undefined;
  /** A budget has deferred the ticket, and lets smaller tickets overtake it. */
  readonly isDeferred?: boolean | undefined;
  /**
   * True if the ticket is for a permit that an attempt may have used before it suspended. The
   * ticket's units are then not refunded.
   */
  readonly mayBeUsed?: boolean | undefined;
  /**
   * True if the ticket waits in the same queue as new calls although it needs only concurrency
   * slots. That happens if its limit had no rate, budget or back-off when the ticket was sent.
   */
  readonly queuesWithStarts?: boolean | undefined;
}

/**
 * The units that a grant has reserved for the invocation or one of its permits, until they are
 * settled.
 */
export interface Reservation {
  /** The number of the ticket whose grant reserved the units. The reservation may outlive it. */
  readonly number: number;
  readonly path: string;
  readonly permit: string | undefined;
  readonly grantedMs: number;
  readonly reserved: CostAmounts;
}

/** A permit that a handler has requested and not released. */
export interface Permit {
  readonly name: string;
  readonly path: string;
  readonly cost: CostAmounts;
  readonly priority: number;
  /**
   * The completion id of the pending `acquire` call. Undefined once the permit is in the journal.
   */
  readonly completionId: number | undefined;
  /** The time of the request. Requests from format 5 have none. */
  readonly askedMs?: number | undefined;
  /** The time at which the request fails because of its `max_wait`. */
  readonly dueMs?: number | undefined;
  /**
   * The invocation id that the handler's `acquire` call was given as its callee. Set only if the
   * handler's invocation had been cancelled before it made that call.
   */
  readonly calleeId?: InvocationId | undefined;
  /**
   * The `max_wait` that the handler requested. Set only while the deadline `dueMs` is postponed so
   * that the coordinator's first response can arrive.
   */
  readonly maxWaitMs?: number | undefined;
  /**
   * The permit covers one step. So other calls may use its slots while its invocation backs off,
   * and a retry pays for it only if that step starts. Needs format 6.
   */
  readonly freesOnBackOff?: boolean | undefined;
  /**
   * The time of the last grant whose units an earlier attempt has left as spent. It is cleared when
   * a step ends under a later grant, since that may be the permit's own.
   */
  readonly paidMs?: number | undefined;
  /** True for a permit of the library until a step is announced after its grant. Needs format 7. */
  readonly isUnused?: boolean | undefined;
}

/** A client's send that waits for a limit to accept or refuse its invocation. */
export interface WaitingSend extends RequestId {
  readonly status: "accepted" | "previously-accepted";
}

/**
 * The flow-control state of one invocation: its tickets, permits and reservations. It is stored in
 * the invocation's partition, while the counters and queues are at each limit's coordinator.
 */
export interface Claims {
  readonly tickets: readonly HeldTicket[];
  /** The tickets still to be requested before the invocation may run. Only format 5 stores them. */
  readonly wanted: readonly PlannedTicket[];
  readonly reservations: readonly Reservation[];
  readonly permits: readonly Permit[];
  /** The number of the ticket that the next attempt waits for, if any. */
  readonly awaited: number | undefined;
  /**
   * True if the next attempt is the first or a retry, and so is charged to rates and budgets.
   * Resuming after a suspension is free.
   */
  readonly owesStart: boolean;
  /**
   * True if the invocation began without a ticket, and holds its scope's concurrency slots
   * directly.
   */
  readonly holdsSlots: boolean;
  /** Log index of the record that last allowed the invocation to run. */
  readonly goIndex: number;
  /** The sequence number of the invoker's last request for permission to retry. */
  readonly askNumber: number | undefined;
  /**
   * Clients whose one-way calls wait until a limit has accepted or refused the invocation.
   * Undefined once that is decided.
   */
  readonly senders: readonly WaitingSend[] | undefined;
  /** The units that the invocation's output reports as used. */
  readonly used: CostAmounts;
  /**
   * The time at which the invocation returns the tickets collected for its next attempt. See
   * `leases.ts`.
   */
  readonly leaseUntilMs?: number | undefined;
  /**
   * The number of leases that have expired during this wait; each doubles the next lease. Undefined
   * until the call has given back a leased ticket.
   */
  readonly lostLeases?: number | undefined;
  /**
   * True if a change of leader or a restore has interrupted the attempt. The next attempt may then
   * exceed a budget.
   */
  readonly isInterrupted?: boolean | undefined;
  /** A budget has refused a retry. Stet has cancelled the call, which then ends with this. */
  readonly refusal?: Failure | undefined;
  /** `ending` is the refusal as the caller may see it, for a handler that ignores the other. */
  readonly refusedPermits?: (RefusedPermits & { readonly ending: Failure }) | undefined;
  /** The steps of a call with a cost for which a provider may bill. The count stays at 2. */
  readonly billableSteps?: number | undefined;
}

/** Returns whether a ticket backs a permit that is granted, but not in the journal yet. */
export function isUndeliveredPermit({ permits }: Claims, { state, permit }: HeldTicket): boolean {
  if (state === "asked" || permit === undefined) return false;
  return permits.some(({ name, completionId }) => name === permit && completionId !== undefined);
}

/** Returns whether a ticket reacquires the slots for a permit that is already in the journal. */
export function isReacquiredPermit({ state, purpose, ticket }: HeldTicket): boolean {
  return state !== "started" && purpose === "permit" && ticket.charge.length === 0;
}

/**
 * A special queue sequence number that marks an invocation as waiting for its tickets, instead of
 * in a first-come queue. Real sequence numbers begin at 1.
 */
export const TICKET_WAIT_SEQUENCE = 0;

export function waitsWithTickets(status: InvocationStatus): boolean {
  if (status.kind !== "inboxed") return false;
  return status.queue.kind === "limit" && status.queue.sequence === TICKET_WAIT_SEQUENCE;
}

/** The first component of a path, which names its limit. */
export function limitRootOf(path: string): string {
  const end = path.indexOf("/");
  return end < 0 ? path : path.slice(0, end);
}

/** Returns the prefixes of a path: `a`, `a/b` and `a/b/c` for `a/b/c`. */
export function levelsOf(path: string): readonly string[] {
  const levels: string[] = [];
  for (let end = path.indexOf("/"); end >= 0; end = path.indexOf("/", end + 1)) {
    levels.push(path.slice(0, end));
  }
  levels.push(path);
  return levels;
}

/** Returns whether a bit set of levels contains the level at this depth, counted from 0. */
export function hasLevelBit(levels: number, depth: number): boolean {
  return ((levels >> depth) & 1) === 1;
}

const partitionKey = new Uint8Array(8);
const NO_UUID = new Uint8Array(16);
const COORDINATOR_IDS_MAX = 10_000;
/** Caches the coordinator's id for each path, which every ticket needs twice. */
const coordinatorIds = new Map<string, InvocationId>();

/**
 * Returns an id that routes messages to a limit's coordinator. The coordinator is the partition
 * that would own a scope with the same name as the limit.
 */
export function coordinatorIdOf(path: string): InvocationId {
  const known = coordinatorIds.get(path);
  if (known !== undefined) return known;
  writeKeyedPartitionKey(placementNameOf(limitRootOf(path)), partitionKey);
  const id = invocationIdFromParts(partitionKey, NO_UUID);
  if (coordinatorIds.size >= COORDINATOR_IDS_MAX) coordinatorIds.clear();
  coordinatorIds.set(path, id);
  return id;
}
