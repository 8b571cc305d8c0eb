/**
 * The tables of limits. The name of each row at a coordinator begins with the name of its limit.
 */
import type { InvocationId } from "#core/model/index";
import type { Meter } from "./coordinator/meter.ts";
import type { Claims, Ticket } from "./tickets.ts";

/** A ticket as its coordinator stores it, from its arrival to its end. */
export interface CoordinatorTicket {
  readonly ticket: Ticket;
  /** The ticket's position in its queue. Undefined once it is granted. */
  readonly place: QueuePosition | undefined;
  /** The time of the ticket's arrival, or of its grant once it has one. */
  readonly sinceMs: number;
  /**
   * Bit set of the limit path's prefixes whose rates and budgets count the ticket's units as
   * granted but not started.
   */
  readonly pendingLevels: number;
  /**
   * Bit set of the limit path's prefixes that granted the ticket as a probe during a back-off, and
   * await its outcome.
   */
  readonly probeLevels: number;
}

export interface QueuePosition {
  readonly lane: string;
  readonly number: number;
}

/**
 * A ticket in its queue, which is a doubly linked list. Entries are numbered in order of arrival,
 * and `before` and `after` are the numbers of the neighbours.
 */
export interface QueuedTicket {
  readonly ticket: Ticket;
  readonly sinceMs: number;
  readonly before: number;
  readonly after: number;
}

/**
 * A node of the weighted fair queueing tree of waiting tickets; see `coordinator/fair-queueing.ts`.
 */
export interface FairQueueNode {
  /** The number of tickets that wait at or below this node. */
  readonly waiting: number;
  /** The virtual time at which the node is served next among its siblings. */
  readonly turn: number;
  /** The virtual time at which a child of the node was last served. */
  readonly present: number;
  /** Breaks ties between siblings with the same virtual time. */
  readonly sequence: number;
  /** The queue of tickets. Only a leaf has one. */
  readonly lane: TicketQueue | undefined;
}

/** A queue of tickets in order of arrival. */
export interface TicketQueue {
  readonly first: number;
  readonly last: number;
  /** The arrival time of the first ticket. */
  readonly sinceMs: number;
  /** The time at which the first ticket will have waited too long. */
  readonly dueMs: number | undefined;
}

/**
 * Marks a limit path that has run out of concurrency slots, rate or budget. Fair queueing skips the
 * tickets that need that capacity until the block is removed.
 */
export interface LevelBlock {
  readonly path: string;
  /**
   * The reason for the block. `work` is special and stops no tickets: it means that one log record
   * could not grant all eligible tickets, so a later one must continue.
   */
  readonly cause: "concurrency" | "rate" | "budget" | "back-off" | "work";
  /** The unit that the rate or budget lacks. */
  readonly unit: string | undefined;
  /**
   * The time at which the block ends. Undefined if it ends only when an invocation reports on its
   * ticket, for example to free a slot.
   */
  readonly untilMs: number | undefined;
  /**
   * If set, the shortage stops only some tickets of this limit path. `budget` stops all tickets
   * except those that may overspend the budget. Any other value stops the side queues with that
   * tag; see `coordinator/obstacles.ts`.
   */
  readonly tag?: string | undefined;
  /** The cost of the ticket that the budget could not cover. */
  readonly needs?: number | undefined;
}

/** Queries on the fair queueing nodes and the blocks. The results depend only on their rows. */
export interface FairQueueOrder {
  /** Returns the queue of a limit to serve next, among those that are not blocked. */
  nextQueue(root: string): string | undefined;
  /**
   * Returns the queues of each ticket class that will be served next, for prefetching. Works even
   * while the limit as a whole is blocked.
   */
  upcomingQueues(root: string, countMax: number): readonly string[];
  /** Returns the number of tickets that wait at or below a limit path. */
  waitingAt(path: string): number;
  /** Returns the queue with the oldest ticket that may be refused, at or below a limit path. */
  oldestQueue(path: string): string | undefined;
  /**
   * Returns the queue with the oldest ticket that waits because the budget of this limit path
   * cannot cover its cost.
   */
  oldestDeferred(path: string): string | undefined;
  /**
   * Returns the names of the blocks on a limit path that stop only queues with a certain tag, in no
   * particular order.
   */
  tagBlocksAt(path: string): readonly string[];
  /**
   * Returns whether any side queue of tickets exists that this shortage marker (`LevelBlock`) would
   * stop.
   */
  hasTaggedQueue(blockRowName: string): boolean;
  /** The block or queue whose deadline is earliest. */
  readonly firstDue: { readonly name: string; readonly dueMs: number } | undefined;
}

export interface LimitRows<V> {
  get(name: string): V | undefined;
  /** Stores a row, or removes it if the value is undefined. */
  set(name: string, value: V | undefined): void;
}

export interface CachedLimitRows<V> extends LimitRows<V> {
  /** Announces that the record will read these rows, so that the store loads them with one read. */
  expect(names: readonly string[]): void;
}

export interface ShortLivedLimitRows<V> extends CachedLimitRows<V> {
  /**
   * Stores a row that does not exist yet. If it is removed before the next flush, the store writes
   * nothing.
   */
  create(name: string, value: V): void;
}

export interface ResidentLimitRows<V> extends LimitRows<V> {
  /** All rows, in an order that differs between replicas. */
  readonly rows: ReadonlyMap<string, V>;
}

export interface LimitTables {
  /** Keyed by invocation id, and stored in the invocation's partition. */
  readonly claims: ShortLivedLimitRows<Claims>;
  /** Keyed by `ticketName`. */
  readonly tickets: ShortLivedLimitRows<CoordinatorTicket>;
  /** Keyed by `queuedTicketName`. */
  readonly queued: CachedLimitRows<QueuedTicket>;
  /** Keyed by the level's path. */
  readonly meters: CachedLimitRows<Meter>;
  readonly nodes: ResidentLimitRows<FairQueueNode>;
  /** Keyed by `blockRowName`. */
  readonly blocks: ResidentLimitRows<LevelBlock>;
  readonly order: FairQueueOrder;
}

export function ticketName(ticket: {
  readonly path: string;
  readonly invocationId: InvocationId;
  readonly number: number;
}): string {
  return `${ticket.path}/${ticket.invocationId}/${ticket.number}`;
}

export function queuedTicketName(queue: string, number: number): string {
  return `${queue}/${number}`;
}

/**
 * Returns the resource that a blocked limit path lacks: `slots`, `units`, `work` (granting
 * continues in a later record), or the block's tag. A path has one block per resource, since a
 * ticket may need only some.
 */
export function lackedResourceOf({ cause, tag }: LevelBlock): string {
  if (tag !== undefined) return tag;
  if (cause === "concurrency") return "slots";
  return cause === "work" ? "work" : "units";
}

/** Returns whether a block stops only the queues with its tag, instead of a whole limit path. */
export function isTagBlock({ tag }: LevelBlock): boolean {
  return tag !== undefined && tag !== "budget";
}

/**
 * Returns the row name of a `LevelBlock`, which marks that a limit path lacks a resource. `lack` is
 * `slots`, `units`, `budget`, `work` or a queue's tag. For a tag, the placeholder counter has the
 * same name.
 */
export function blockRowName(path: string, lack: string): string {
  return `${path}/:${lack}`;
}
