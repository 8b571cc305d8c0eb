/** What invocations and the homes of their limits tell each other, and what both store. */
import {
  type InvocationId,
  type InvocationStatus,
  invocationIdFromParts,
  type Units,
  writeKeyPartition,
} from "#core/model/index";
import type { RequestId } from "../command.ts";

/** A request for room under a limit. It belongs to one invocation, whose end gives it back. */
export interface Ticket {
  readonly invocationId: InvocationId;
  /** No other ticket of this invocation id ever has it. */
  readonly number: number;
  readonly path: string;
  readonly priority: number;
  /** The levels of the path on which it takes a slot: bit 0 for the first component, and so on. */
  readonly slotLevels: number;
  /** What it reserves of rates and budgets, calls included; empty if it is no start. */
  readonly charge: Units;
  /**
   * A `new` one can be refused until its grant, and a `patient` one only on arrival, if its sender
   * waits for a receipt. `again` is for an invocation that has run before.
   */
  readonly kind: "new" | "patient" | "again";
  /** In a ticket of a scope: the limit that the call asks next. See `leases.ts`. */
  readonly nextLimit?: string | undefined;
  /** What the call will ask of `nextLimit`, if this ticket has no charge that shows it. */
  readonly nextCost?: Units | undefined;
  /** Its slots count only against new tickets with the same `nextLimit` and priority. */
  readonly isPlaceholder?: boolean | undefined;
  /** The call of this placeholder is deferred, so it counts only against tickets as costly. */
  readonly minCost?: Units[number] | undefined;
  /** Its call has waited here before and has given the grant back, so it goes before new calls. */
  readonly isYielded?: boolean | undefined;
  /** Its call was cancelled or interrupted, so budgets charge it without stopping it. */
  readonly mayOverspend?: boolean | undefined;
  /** It is for a new permit of a cancelled call, so a spent budget refuses it under any rule. */
  readonly refusesWhenSpent?: boolean | undefined;
}

/** All three levels of a path. */
export const ALL_LEVELS = 0b111;

/** How the work under a ticket went, which decides about backing off. */
export type TicketOutcome =
  | { readonly kind: "passed" }
  | { readonly kind: "failed" }
  | { readonly kind: "rejected"; readonly word: string; readonly delayMs: number | undefined };

/** Corrects a reservation. A unit that `used` does not name stays as it was reserved. */
export interface Settlement {
  readonly grantedMs: number;
  readonly reserved: Units;
  readonly used: Units;
}

/** Why a home has refused a ticket. */
export type RefusalCause = "max-waiting" | "dropped" | "max-wait" | "budget" | "cost";

/** The messages of flow control. Each may come twice, which repairs after a restore rely on. */
export type TicketMessage =
  | {
      readonly kind: "ask-ticket";
      /** The home. */
      readonly targetId: InvocationId;
      readonly ticket: Ticket;
      /** It passes at once with an earlier ticket of its invocation, if need be into debt. */
      readonly isForced: boolean;
      /** A caller waits to hear whether it is refused. */
      readonly wantsReceipt: boolean;
      /** The home may have it already. */
      readonly isRepeated: boolean;
    }
  | {
      readonly kind: "report-ticket";
      /** The home. */
      readonly targetId: InvocationId;
      readonly invocationId: InvocationId;
      readonly number: number;
      readonly path: string;
      /** Counts only in the first report of a granted ticket. */
      readonly hasStarted: boolean;
      readonly ends: boolean;
      readonly outcome: TicketOutcome | undefined;
      readonly settlements: readonly Settlement[];
    }
  | {
      readonly kind: "grant-ticket";
      readonly targetId: InvocationId;
      readonly number: number;
      readonly path: string;
      /** By the clock of the home. */
      readonly grantedMs: number;
    }
  | {
      readonly kind: "queue-ticket";
      readonly targetId: InvocationId;
      readonly number: number;
      /** It has yielded, and another such ticket is ahead. */
      readonly isBehind?: boolean | undefined;
      /** It is deferred: a budget lacks so much, or at most 1 % of the budget more. */
      readonly lacks?: Units[number] | undefined;
    }
  | {
      readonly kind: "refuse-ticket";
      readonly targetId: InvocationId;
      readonly number: number;
      readonly cause: RefusalCause;
      readonly message: string;
      readonly retryAfterMs: number;
    };

export type TicketMessageOf<Kind extends TicketMessage["kind"]> = Extract<
  TicketMessage,
  { readonly kind: Kind }
>;

/** A ticket with what it is for. */
export interface WantedTicket {
  readonly ticket: Ticket;
  /**
   * `run` lets the invocation run, `kept` holds slots until its end, `permit` is that of a permit,
   * `charge` pays for the permits of a path again before a retry, and `placeholder` stands in the
   * scope while the invocation waits for its limit.
   */
  readonly purpose: "run" | "kept" | "permit" | "charge" | "placeholder";
  /** The name of its permit. */
  readonly permit: string | undefined;
}

/** A ticket that its home has, or will get. */
export interface HeldTicket extends WantedTicket {
  readonly state: "asked" | "granted" | "started";
  /** The record of this partition that took the grant; 0 before. */
  readonly grantedIndex: number;
  /** Tickets of format 5 have no time. */
  readonly askedMs?: number | undefined;
  /** A budget has let smaller tickets pass it. */
  readonly isDeferred?: boolean | undefined;
  /** An attempt may have used its permit before it suspended, so its charge is not returned. */
  readonly mayBeUsed?: boolean | undefined;
  /** It needs no units, but shares a lane with starts, since no level counted units at the time. */
  readonly queuesWithStarts?: boolean | undefined;
}

/** What a grant has reserved for the invocation or one of its permits, until it is settled. */
export interface Reservation {
  /** Of the ticket, which may have ended. */
  readonly number: number;
  readonly path: string;
  readonly permit: string | undefined;
  readonly grantedMs: number;
  readonly reserved: Units;
}

/** A permit that a handler has asked for and not released. */
export interface Permit {
  readonly name: string;
  readonly path: string;
  readonly cost: Units;
  readonly priority: number;
  /** The call that waits for it; undefined once the journal has it. */
  readonly completionId: number | undefined;
  /** Requests of format 5 have no time. */
  readonly askedMs?: number | undefined;
  /** When the request fails because of its `max_wait`. */
  readonly dueMs?: number | undefined;
  /** The id of its call of `acquire`, if the journal had the cancel signal by then. */
  readonly calleeId?: InvocationId | undefined;
  /** Set while `dueMs` is later than this, to let the home answer whether it has a permit free. */
  readonly maxWaitMs?: number | undefined;
}

/** A send that waits for its answer. */
export interface Sender extends RequestId {
  readonly status: "accepted" | "previously-accepted";
}

/** All that an invocation has to do with limits. */
export interface Claims {
  readonly tickets: readonly HeldTicket[];
  /** What it still has to ask for before it may run. Only format 5 stores that. */
  readonly wanted: readonly WantedTicket[];
  readonly reservations: readonly Reservation[];
  readonly permits: readonly Permit[];
  /** The ticket that its next attempt waits for; undefined if that waits for none. */
  readonly awaited: number | undefined;
  /** Its next attempt is a first one or a retry, which counts as a start. */
  readonly owesStart: boolean;
  /** It began without a ticket, and holds the slots of its scope directly. */
  readonly holdsSlots: boolean;
  /** The record that last let it run. */
  readonly goIndex: number;
  /** The number of the invoker's last request for a retry. */
  readonly askNumber: number | undefined;
  /** Sends that wait until a cap has taken or refused it; undefined if that is decided. */
  readonly senders: readonly Sender[] | undefined;
  /** What its output says that it has used. */
  readonly used: Units;
  /** When it gives back what it has collected for its next attempt. See `leases.ts`. */
  readonly leaseUntilMs?: number | undefined;
  /** How many leases have expired in this wait. Undefined until it has given anything back. */
  readonly lostLeases?: number | undefined;
  /** A change of leaders or a restore has cut off its attempt, so the next one may overspend. */
  readonly isInterrupted?: boolean | undefined;
}

/** Whether a ticket is that of a permit which is granted, and is not in the journal yet. */
export function isUndelivered({ permits }: Claims, { state, permit }: HeldTicket): boolean {
  if (state === "asked" || permit === undefined) return false;
  return permits.some(({ name, completionId }) => name === permit && completionId !== undefined);
}

/** Whether a ticket takes the slots again for a permit that the journal has. */
export function isRetaken({ state, purpose, ticket }: HeldTicket): boolean {
  return state !== "started" && purpose === "permit" && ticket.charge.length === 0;
}

/** The place of an invocation whose tickets wait for it; those of other queues begin at 1. */
export const WITH_TICKETS = 0;

export function waitsWithTickets(status: InvocationStatus): boolean {
  if (status.kind !== "inboxed") return false;
  return status.queue.kind === "limit" && status.queue.sequence === WITH_TICKETS;
}

/** The first component of a path, which names its limit. */
export function rootOf(path: string): string {
  const end = path.indexOf("/");
  return end < 0 ? path : path.slice(0, end);
}

/** `a`, `a/b` and `a/b/c` for the path `a/b/c`. */
export function levelsOf(path: string): readonly string[] {
  const levels: string[] = [];
  for (let end = path.indexOf("/"); end >= 0; end = path.indexOf("/", end + 1)) {
    levels.push(path.slice(0, end));
  }
  levels.push(path);
  return levels;
}

/** Whether a set of levels has the one of this depth, from 0. */
export function hasLevel(levels: number, depth: number): boolean {
  return ((levels >> depth) & 1) === 1;
}

const partitionKey = new Uint8Array(8);
const NO_UUID = new Uint8Array(16);

/** An id in the partition that decides for a limit: that of the scope with its name. */
export function homeOf(path: string): InvocationId {
  writeKeyPartition(rootOf(path), partitionKey);
  return invocationIdFromParts(partitionKey, NO_UUID);
}
