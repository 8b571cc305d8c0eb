/**
 * The names of the nodes in the fair queueing tree. The components of `openai/3/acme/=/new` are the
 * limit, a class of tickets, a key, a marker for the tickets whose path ends at that key, and their
 * kind. A ticket that was moved aside to let others pass has a tag after its kind:
 * `new~over.1.5000.tokens`.
 */
import type { Units } from "#core/model/index";
import { ALL_LEVELS, rootOf, type Ticket } from "../tickets.ts";

/** Markers in node names. No component of a path can be or contain any of the three. */
export const PATH_END_MARK = "=";
const TAG_MARK = "~";
const COST_MARK = ">";

/**
 * All tickets of a class need the same resources, so a block skips either all of them or none. The
 * class name of an ordinary start is just its priority.
 */
export interface TicketClass {
  readonly priority: number;
  readonly slotLevels: number;
  /** Rates and back-offs apply to the tickets of this class. */
  readonly needsUnits: boolean;
  readonly needsBudget: boolean;
}

/** The digit in a class name that says what the class needs besides slots. */
const NEEDS = { nothing: 0, all: 1, rates: 2 };

export function queueName(ticket: Ticket, needsUnits: boolean, tag?: string): string {
  const { path, priority, slotLevels } = ticket;
  const root = rootOf(path);
  const units = !needsUnits ? NEEDS.nothing : ticket.mayOverspend ? NEEDS.rates : NEEDS.all;
  const needs = slotLevels === ALL_LEVELS && units === NEEDS.all ? "" : `-${slotLevels}-${units}`;
  const queue =
    `${root}/${priority}${needs}${path.slice(root.length)}/` + `${PATH_END_MARK}/${kindOf(ticket)}`;
  return tag === undefined ? queue : withTag(queue, tag);
}

/**
 * A `yielded` ticket is served as early as a resumed call's, but may be refused like a new call's.
 */
function kindOf({ kind, isYielded }: Ticket): string {
  if (isYielded !== true) return kind;
  return kind === "new" ? "yielded" : "again";
}

export function withTag(queue: string, tag: string): string {
  return `${queue.split(TAG_MARK)[0]}${TAG_MARK}${tag}`;
}

export function readClass(component: string): TicketClass {
  const [priority = 0, slotLevels = ALL_LEVELS, units = NEEDS.all] = component
    .split("-")
    .map(Number);
  const needsUnits = units !== NEEDS.nothing;
  return { priority, slotLevels, needsUnits, needsBudget: units === NEEDS.all };
}

/** Returns the path of the level that a node belongs to. */
export function pathOfNode(name: string): string {
  const [root = "", , ...rest] = name.split("/");
  const own = rest.indexOf(PATH_END_MARK);
  return [root, ...(own < 0 ? rest : rest.slice(0, own))].join("/");
}

/** Returns the kind of the tickets in a queue, or undefined if the node is not a queue. */
export function kindOfQueue(name: string): string | undefined {
  return name.split(`/${PATH_END_MARK}/`)[1]?.split(TAG_MARK)[0];
}

/** Returns whether a node is a queue of tickets that may be refused. */
export function isRefusableQueue(name: string): boolean {
  const kind = kindOfQueue(name);
  return kind === "new" || kind === "yielded";
}

/**
 * Returns the tag for tickets that the budget at `depth` defers, and that cost at least `count`.
 */
export function deferralTag(depth: number, unit: string, count: number): string {
  return `over.${depth}.${count}.${unit}`;
}

/**
 * Returns the tag shared by the placeholders at a depth and the tickets that they count against.
 *
 * @param minCost the deferred cost, for placeholders whose calls a budget has deferred
 */
export function placeholderTag(depth: number, ticket: Ticket, minCost?: Units[number]): string {
  // Records have their own, or a backlog that no limit refuses would keep calls from their refusal.
  const rank = ticket.kind === "patient" ? `${ticket.priority}p` : ticket.priority;
  const tag = `next.${depth}.${rank}.${ticket.nextLimit?.replaceAll("/", "|")}`;
  return minCost === undefined ? tag : [tag, ...minCost].join(COST_MARK);
}

/** Splits the tag or counter name of placeholders into its base and its optional cost. */
export function splitCost(name: string): readonly [base: string, minCost?: Units[number]] {
  const [base = "", unit, count] = name.split(COST_MARK);
  return unit === undefined ? [base] : [base, [unit, Number(count)]];
}

export interface QueueTag {
  readonly tag: string;
  /** The level that blocks the queue. */
  readonly path: string;
  /** The unit of the budget, if the queue has deferred tickets. */
  readonly unit: string | undefined;
  /** The minimum cost of the deferred tickets in the queue. */
  readonly count: number;
}

/** Parses the tag in a node's name. Returns undefined if there is no tag. */
export function readTag(name: string): QueueTag | undefined {
  const tag = name.split(TAG_MARK)[1];
  if (tag === undefined) return undefined;
  const [kind, depth, count, unit] = tag.split(".");
  const components = pathOfNode(name).split("/");
  const path = components.slice(0, Number(depth) + 1).join("/");
  return { tag, path, unit: kind === "over" ? unit : undefined, count: Number(count) };
}
