/**
 * The names of the nodes in the fair queueing tree. The components of `openai/3/acme/=/new` are:
 * the limit, the ticket class, the next component of the limit path, a marker that the path ends
 * here, and the kind of ticket. A queue of tickets that were moved aside to let others pass has a
 * tag after the kind: `new~over.1.5000.tokens`.
 */
import type { CostAmounts } from "#core/model/index";
import { ALL_LEVEL_BITS, limitRootOf, type Ticket } from "../tickets.ts";

/**
 * Marks the end of the limit path in the name of a fair-queueing node. Like `TAG_MARK` and
 * `COST_MARK`, it cannot occur in a limit path.
 */
export const PATH_END_MARK = "=";
const TAG_MARK = "~";
const COST_MARK = ">";

/**
 * A class of tickets that have the same priority and need the same kinds of capacity, so a shortage
 * blocks either all of them or none. The class of ordinary starts is named by just its priority.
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
  const root = limitRootOf(path);
  const units = !needsUnits ? NEEDS.nothing : ticket.mayOverspend ? NEEDS.rates : NEEDS.all;
  const needs =
    slotLevels === ALL_LEVEL_BITS && units === NEEDS.all ? "" : `-${slotLevels}-${units}`;
  const queue =
    `${root}/${priority}${needs}${path.slice(root.length)}/` + `${PATH_END_MARK}/${kindOf(ticket)}`;
  return tag === undefined ? queue : taggedQueueName(queue, tag);
}

/**
 * Returns the last component of a ticket's queue name, normally the ticket's kind. A new call that
 * had to give a grant back gets `yielded`: it is served as early as a resumed call, but may still
 * be refused.
 */
function kindOf({ kind, isYielded }: Ticket): string {
  if (isYielded !== true) return kind;
  return kind === "new" ? "yielded" : "again";
}

export function taggedQueueName(queue: string, tag: string): string {
  return `${queue.split(TAG_MARK)[0]}${TAG_MARK}${tag}`;
}

export function parseTicketClass(component: string): TicketClass {
  const [priority = 0, slotLevels = ALL_LEVEL_BITS, units = NEEDS.all] = component
    .split("-")
    .map(Number);
  const needsUnits = units !== NEEDS.nothing;
  return { priority, slotLevels, needsUnits, needsBudget: units === NEEDS.all };
}

/** Returns the limit path that a node of the fair queueing tree belongs to. */
export function limitPathOfQueueNode(name: string): string {
  const [root = "", , ...rest] = name.split("/");
  const own = rest.indexOf(PATH_END_MARK);
  return [root, ...(own < 0 ? rest : rest.slice(0, own))].join("/");
}

/** Returns the kind of the tickets in a queue, or undefined if the node is not a queue. */
export function ticketKindOfQueue(name: string): string | undefined {
  return name.split(`/${PATH_END_MARK}/`)[1]?.split(TAG_MARK)[0];
}

/** Returns whether a node is a queue of tickets that may be refused. */
export function isRefusableQueue(name: string): boolean {
  const kind = ticketKindOfQueue(name);
  return kind === "new" || kind === "yielded";
}

/**
 * Returns the tag of the queue for tickets that cost at least `count`, and wait because the budget
 * at `depth` of their path cannot cover that.
 */
export function deferralTag(depth: number, unit: string, count: number): string {
  return `over.${depth}.${count}.${unit}`;
}

/**
 * Returns the tag that groups placeholders (stand-ins for freed scope slots) with the tickets that
 * they hold back. It consists of the path depth, the priority, and the limit that the call needs
 * next.
 *
 * @param minCost the call's cost, if it waits because a budget cannot cover that
 */
export function placeholderTag(
  depth: number,
  ticket: Ticket,
  minCost?: CostAmounts[number],
): string {
  // Ingested records get a separate tag. Their backlog is never refused, so its placeholders would
  // otherwise hold other calls in the scope, although their next limit would refuse them promptly.
  const rank = ticket.kind === "patient" ? `${ticket.priority}p` : ticket.priority;
  const tag = `next.${depth}.${rank}.${ticket.nextLimit?.replaceAll("/", "|")}`;
  return minCost === undefined ? tag : [tag, ...minCost].join(COST_MARK);
}

/**
 * Splits a name of the form `base>unit>count`, as placeholders use it, into the base and the
 * minimum cost. The cost part is optional.
 */
export function splitTagAndMinCost(
  name: string,
): readonly [base: string, minCost?: CostAmounts[number]] {
  const [base = "", unit, count] = name.split(COST_MARK);
  return unit === undefined ? [base] : [base, [unit, Number(count)]];
}

export interface QueueTag {
  readonly tag: string;
  /** The limit path whose lack of capacity blocks the queue. */
  readonly path: string;
  /**
   * The unit of the budget, if the queue's tickets wait because that budget cannot cover their
   * cost.
   */
  readonly unit: string | undefined;
  /** The minimum cost of the deferred tickets in the queue. */
  readonly count: number;
}

/** Parses the tag in a node's name. Returns undefined if there is no tag. */
export function parseQueueTag(name: string): QueueTag | undefined {
  const tag = name.split(TAG_MARK)[1];
  if (tag === undefined) return undefined;
  const [kind, depth, count, unit] = tag.split(".");
  const components = limitPathOfQueueNode(name).split("/");
  const path = components.slice(0, Number(depth) + 1).join("/");
  return { tag, path, unit: kind === "over" ? unit : undefined, count: Number(count) };
}
