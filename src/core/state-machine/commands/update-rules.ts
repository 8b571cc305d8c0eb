import type { CommandOf, PartitionRule } from "../command.ts";
import { startWaiters } from "../flow-control/admission.ts";
import { resetVirtualTimes } from "../flow-control/coordinator/fair-queueing.ts";
import { applyRulesToQueues } from "../flow-control/coordinator/limit-coordinator.ts";
import { waitsFeatureRuleOf } from "../flow-control/wait-rule.ts";
import { applyObjectRules } from "../objects/follow-rules.ts";
import type { Turn } from "../turn.ts";

/**
 * Replaces the partition's rules, and starts the invocations that the new rules allow. Running
 * invocations are not stopped.
 */
export function applyUpdateRules(turn: Turn, command: CommandOf<"update-rules">): void {
  const before = turn.state.rules();
  // A new leader may not know yet that the cluster's format was raised, and so omit the `waits`
  // rule. Keep that rule, since a partition never returns to an earlier format.
  const kept =
    waitsFeatureRuleOf(command.rules) === undefined ? waitsFeatureRuleOf(before) : undefined;
  const rules = kept === undefined ? command.rules : [kept, ...command.rules];
  turn.state.setRules(rules);
  if (waitsFeatureRuleOf(rules) !== undefined && printLimits(rules) !== printLimits(before)) {
    turn.effects.push({ kind: "limits-changed" });
  }
  applyObjectRules(turn);
  resetVirtualTimes(turn, before);
  applyRulesToQueues(turn);
  startWaiters(turn);
}

function printLimits(rules: readonly PartitionRule[]): string {
  return JSON.stringify(rules.filter(({ kind }) => kind === "limit" || kind === "waits"));
}
