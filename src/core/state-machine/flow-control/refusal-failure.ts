/** Builds the failure that a caller gets when a limit refuses its call or permit. */
import { BUDGET_METADATA_KEY, toBudgetJson } from "#core/model/flow/budget-status";
import { isLevelOfScope } from "#core/model/flow/limit-scopes";
import {
  type Failure,
  failureOf,
  type InvocationMetadata,
  RETRY_AFTER_METADATA_KEY,
} from "#core/model/index";
import type { PartitionRule } from "../command.ts";
import type { TicketMessageOf } from "./tickets.ts";
import { waitsFeatureRuleOf } from "./wait-rule.ts";

interface Refused {
  readonly metadata: InvocationMetadata;
  readonly isPermit: boolean;
}

export function failureOfRefusal(
  rules: readonly PartitionRule[],
  { cause, message, retryAfterMs, budget }: TicketMessageOf<"refuse-ticket">,
  refused: Refused,
): Failure {
  if (cause === "cost") return failureOf(400, message);
  const retryAfter = [RETRY_AFTER_METADATA_KEY, `${Math.ceil(retryAfterMs / 1_000)}`] as const;
  if (budget === undefined) return { ...failureOf(429, message), metadata: [retryAfter] };
  const json = toBudgetJson(budget);
  const left = maySeeUsage(rules, budget.level, refused) ? json.left : undefined;
  const rest = left === undefined ? "It" : `It has ${left} left, and`;
  return {
    ...failureOf(429, `${message}. ${rest} resets at ${json.resets_at}`),
    metadata: [retryAfter, [BUDGET_METADATA_KEY, JSON.stringify({ ...json, left })]],
  };
}

/**
 * Handlers may see the usage of every level. Other callers see only that of their own scope, since
 * a shared level would reveal what other tenants use.
 */
function maySeeUsage(rules: readonly PartitionRule[], level: string, refused: Refused): boolean {
  const { invokedBy, target } = refused.metadata;
  if (refused.isPermit || invokedBy.kind === "service") return true;
  const limits = waitsFeatureRuleOf(rules)?.limitScopes;
  if (limits === undefined || target.scope === undefined) return false;
  return isLevelOfScope(limits, level, target.scope);
}
