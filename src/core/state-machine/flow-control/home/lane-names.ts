/**
 * The names of the nodes in which tickets take turns. `openai/3/acme/=/new` is, from the top: the
 * limit, a class of tickets, a key, the tickets whose path ends at that key, and their kind. A
 * ticket that has stepped aside for others has a tag behind its kind: `new~over.1.5000.tokens`.
 */
import type { Units } from "#core/model/index";
import { ALL_LEVELS, rootOf, type Ticket } from "../tickets.ts";

/** No component of a path can be or contain one of these. */
export const OWN = "=";
const TAG_MARK = "~";
const COST_MARK = ">";

/**
 * Tickets of one class need the same things, so that a block can pass over all of them or none.
 * The class of an ordinary start is its priority alone.
 */
export interface TicketClass {
  readonly priority: number;
  readonly slotLevels: number;
  /** Rates and back-offs stop it. */
  readonly needsUnits: boolean;
  readonly needsBudget: boolean;
}

/** The digit for what a class needs besides slots. */
const NEEDS = { nothing: 0, all: 1, rates: 2 };

export function laneName(ticket: Ticket, needsUnits: boolean, tag?: string): string {
  const { path, priority, slotLevels } = ticket;
  const root = rootOf(path);
  const units = !needsUnits ? NEEDS.nothing : ticket.mayOverspend ? NEEDS.rates : NEEDS.all;
  const needs = slotLevels === ALL_LEVELS && units === NEEDS.all ? "" : `-${slotLevels}-${units}`;
  const lane = `${root}/${priority}${needs}${path.slice(root.length)}/${OWN}/${kindOf(ticket)}`;
  return tag === undefined ? lane : withTag(lane, tag);
}

/** A `yielded` ticket goes as early as one of a resumed call, but may be refused like a new one. */
function kindOf({ kind, isYielded }: Ticket): string {
  if (isYielded !== true) return kind;
  return kind === "new" ? "yielded" : "again";
}

export function withTag(lane: string, tag: string): string {
  return `${lane.split(TAG_MARK)[0]}${TAG_MARK}${tag}`;
}

export function readClass(component: string): TicketClass {
  const [priority = 0, slotLevels = ALL_LEVELS, units = NEEDS.all] = component
    .split("-")
    .map(Number);
  const needsUnits = units !== NEEDS.nothing;
  return { priority, slotLevels, needsUnits, needsBudget: units === NEEDS.all };
}

/** The level that a node is at or below. */
export function pathOfNode(name: string): string {
  const [root = "", , ...rest] = name.split("/");
  const own = rest.indexOf(OWN);
  return [root, ...(own < 0 ? rest : rest.slice(0, own))].join("/");
}

/** The kind of the tickets in a lane; undefined for a node that is no lane. */
export function kindOfLane(name: string): string | undefined {
  return name.split(`/${OWN}/`)[1]?.split(TAG_MARK)[0];
}

/** Whether a node is a lane of tickets that may be refused. */
export function isNewLane(name: string): boolean {
  const kind = kindOfLane(name);
  return kind === "new" || kind === "yielded";
}

/** The tag of tickets that cost at least so much, which the budget at a depth lacks. */
export function deferralTag(depth: number, unit: string, count: number): string {
  return `over.${depth}.${count}.${unit}`;
}

/**
 * The tag of the placeholders at a depth, and of the tickets that they count against.
 *
 * @param minCost of placeholders whose calls are deferred
 */
export function placeholderTag(depth: number, ticket: Ticket, minCost?: Units[number]): string {
  // Records have their own, or a backlog that no limit refuses would keep calls from their refusal.
  const rank = ticket.kind === "patient" ? `${ticket.priority}p` : ticket.priority;
  const tag = `next.${depth}.${rank}.${ticket.nextLimit?.replaceAll("/", "|")}`;
  return minCost === undefined ? tag : [tag, ...minCost].join(COST_MARK);
}

/** Splits a tag or name of placeholders into that without a cost, and the cost. */
export function splitCost(name: string): readonly [base: string, minCost?: Units[number]] {
  const [base = "", unit, count] = name.split(COST_MARK);
  return unit === undefined ? [base] : [base, [unit, Number(count)]];
}

export interface LaneTag {
  readonly tag: string;
  /** The level that blocks the lane. */
  readonly path: string;
  /** The unit of the budget, if the lane has deferred tickets. */
  readonly unit: string | undefined;
  /** The least that such a ticket costs. */
  readonly count: number;
}

/** Undefined for a node without a tag. */
export function readTag(name: string): LaneTag | undefined {
  const tag = name.split(TAG_MARK)[1];
  if (tag === undefined) return undefined;
  const [kind, depth, count, unit] = tag.split(".");
  const components = pathOfNode(name).split("/");
  const path = components.slice(0, Number(depth) + 1).join("/");
  return { tag, path, unit: kind === "over" ? unit : undefined, count: Number(count) };
}
