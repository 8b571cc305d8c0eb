import type { CommandOf } from "../command.ts";
import { applyDueExpiries } from "../objects/expiry.ts";
import { applyCatalogueScan, applyObjectRules } from "../objects/follow-rules.ts";
import type { Turn } from "../turn.ts";

/**
 * Applies one step of the leader's background work on virtual objects: a scan for their expiry and
 * index, due expiries, or new rules.
 */
export function applyObjectMaintenance(turn: Turn, { step }: CommandOf<"tend-objects">): void {
  if (step.kind === "pass") applyCatalogueScan(turn, step);
  else if (step.kind === "expire") applyDueExpiries(turn, step);
  else applyObjectRules(turn);
}
