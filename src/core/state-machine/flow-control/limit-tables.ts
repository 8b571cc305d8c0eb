/** The tables of limits. The name of each row of a home begins with the name of its limit. */
import type { InvocationId } from "#core/model/index";
import type { Meter } from "./home/meter.ts";
import type { Claims, Ticket } from "./tickets.ts";

/** A ticket at its home, from its arrival to its end. */
export interface HomeTicket {
  readonly ticket: Ticket;
  /** Undefined once it is granted. */
  readonly place: QueuePlace | undefined;
  /** When it arrived, or when it was granted. */
  readonly sinceMs: number;
  /** The levels whose meters count its charge as granted and not started. */
  readonly pendingLevels: number;
  /** The levels that let it go while they were backing off, and wait for its outcome. */
  readonly probeLevels: number;
}

export interface QueuePlace {
  readonly lane: string;
  readonly number: number;
}

/** A ticket in its lane. Its neighbours have the next numbers, unless tickets have left between. */
export interface QueuedTicket {
  readonly ticket: Ticket;
  readonly sinceMs: number;
  readonly before: number;
  readonly after: number;
}

/** A node of the tree in which waiting tickets take turns; see `home/turns.ts`. */
export interface TurnNode {
  /** Tickets that wait at or below it. */
  readonly waiting: number;
  /** The virtual time of its next turn among its siblings. */
  readonly turn: number;
  /** The virtual time of the last turn of its children. */
  readonly present: number;
  /** Decides between equal turns. */
  readonly sequence: number;
  /** Only a leaf has one. */
  readonly lane: Lane | undefined;
}

/** Tickets in the order of their arrival. */
export interface Lane {
  readonly first: number;
  readonly last: number;
  /** When the first arrived. */
  readonly sinceMs: number;
  /** When the first has waited too long. */
  readonly dueMs: number | undefined;
}

/** A level that lacks something. Tickets that need it are passed over until the block ends. */
export interface Block {
  readonly path: string;
  /** `work` passes over nothing: one record could not grant all that may go. */
  readonly cause: "concurrency" | "rate" | "budget" | "back-off" | "work";
  /** The unit that the rate or budget lacks. */
  readonly unit: string | undefined;
  /** Undefined if only a report of a ticket can end it. */
  readonly untilMs: number | undefined;
  /**
   * `budget` passes over the classes that may not overspend. Any other tag passes over only the
   * lanes that have it; see `home/obstacles.ts`.
   */
  readonly tag?: string | undefined;
  /** The cost of the deferred ticket that has not fitted. */
  readonly needs?: number | undefined;
}

/** Questions about the nodes and blocks. The answers depend on their rows alone. */
export interface TurnOrder {
  /** The lane of a limit whose turn it is, among those that no block passes over. */
  nextLane(root: string): string | undefined;
  /** For reading ahead: the next lanes of each class, also while the first level is blocked. */
  comingLanes(root: string, countMax: number): readonly string[];
  /** Tickets that wait at or below a level. */
  waitingAt(path: string): number;
  /** The lane with the oldest ticket that may be refused, at or below a level. */
  oldestLane(path: string): string | undefined;
  /** The lane with the oldest ticket that the budget of a level has deferred. */
  oldestDeferred(path: string): string | undefined;
  /** The names of a level's blocks that pass over lanes with a tag, in no particular order. */
  tagBlocksAt(path: string): readonly string[];
  /** Whether a lane has the tag of such a block. */
  hasTaggedLane(blockName: string): boolean;
  /** The name of the block or lane that is due first. */
  readonly firstDue: { readonly name: string; readonly dueMs: number } | undefined;
}

export interface LimitRows<V> {
  get(name: string): V | undefined;
  /** Undefined removes the row. */
  set(name: string, value: V | undefined): void;
}

export interface CachedLimitRows<V> extends LimitRows<V> {
  /** Announces that the record will read these, so that the store loads them with one read. */
  expect(names: readonly string[]): void;
}

export interface ResidentLimitRows<V> extends LimitRows<V> {
  /** In an order that differs between replicas. */
  readonly rows: ReadonlyMap<string, V>;
}

export interface LimitTables {
  /** By invocation id, in the invocation's partition. */
  readonly claims: CachedLimitRows<Claims>;
  /** By `ticketName`. */
  readonly tickets: CachedLimitRows<HomeTicket>;
  /** By `placeName`. */
  readonly queued: CachedLimitRows<QueuedTicket>;
  /** By path. */
  readonly meters: CachedLimitRows<Meter>;
  readonly nodes: ResidentLimitRows<TurnNode>;
  /** By `blockName`. */
  readonly blocks: ResidentLimitRows<Block>;
  readonly order: TurnOrder;
}

export function ticketName(ticket: {
  readonly path: string;
  readonly invocationId: InvocationId;
  readonly number: number;
}): string {
  return `${ticket.path}/${ticket.invocationId}/${ticket.number}`;
}

export function placeName(lane: string, number: number): string {
  return `${lane}/${number}`;
}

/** A level can lack several things at the same time, and a ticket may need only one of them. */
export function lackOf({ cause, tag }: Block): string {
  if (tag !== undefined) return tag;
  if (cause === "concurrency") return "slots";
  return cause === "work" ? "work" : "units";
}

/** Whether a block passes over lanes with its tag, and not over a level. */
export function isTagBlock({ tag }: Block): boolean {
  return tag !== undefined && tag !== "budget";
}

/** `lack` is `slots`, `units`, `budget`, `work` or a tag. Placeholders count under the name. */
export function blockName(path: string, lack: string): string {
  return `${path}/:${lack}`;
}
