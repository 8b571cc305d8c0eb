/**
 * The names of the nodes in which tickets take turns. `openai/3/acme/=/new` is, from the top: the
 * limit, a class of tickets, a key, the tickets whose path ends at that key, and their kind.
 */
import { ALL_LEVELS, rootOf, type Ticket } from "../tickets.ts";

/** No component of a path can be this. */
export const OWN = "=";

/**
 * Tickets of one class need the same things, so that a block can pass over all of them or none.
 * The class of an ordinary start is its priority alone.
 */
export interface TicketClass {
  readonly priority: number;
  readonly slotLevels: number;
  readonly needsUnits: boolean;
}

export function laneName(ticket: Ticket, needsUnits: boolean): string {
  const { path, priority, slotLevels, kind } = ticket;
  const root = rootOf(path);
  const needs = slotLevels === ALL_LEVELS && needsUnits ? "" : `-${slotLevels}-${+needsUnits}`;
  return `${root}/${priority}${needs}${path.slice(root.length)}/${OWN}/${kind}`;
}

export function readClass(component: string): TicketClass {
  const [priority = 0, slotLevels = ALL_LEVELS, needsUnits = 1] = component.split("-").map(Number);
  return { priority, slotLevels, needsUnits: needsUnits === 1 };
}

/** The level that a node is at or below. */
export function pathOfNode(name: string): string {
  const [root = "", , ...rest] = name.split("/");
  const own = rest.indexOf(OWN);
  return [root, ...(own < 0 ? rest : rest.slice(0, own))].join("/");
}

/** Whether a node is a lane of tickets that may be refused. */
export function isNewLane(name: string): boolean {
  return name.endsWith(`/${OWN}/new`);
}
