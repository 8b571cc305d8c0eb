import type { CommandOf } from "../command.ts";
import { applyDueExpiries } from "../objects/expiry.ts";
import { applyCatalogueScan, applyObjectRules } from "../objects/follow-rules.ts";
import type { Turn } from "../turn.ts";

/**
 * Applies a maintenance step that the leader has planned for objects that expire or have an index.
 */
export function applyObjectMaintenance(turn: Turn, { step }: CommandOf<"tend-objects">): void {
  if (step.kind === "pass") applyCatalogueScan(turn, step);
  else if (step.kind === "expire") applyDueExpiries(turn, step);
  else applyObjectRules(turn);
}
