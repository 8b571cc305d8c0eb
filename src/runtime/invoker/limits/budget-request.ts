/** Answers a handler's calls of `stet.limits/budgets`. */
import { errorMessage } from "#base/error-message";
import { encodeJson } from "#base/json-bytes";
import type { BudgetJson } from "#core/model/flow/budget-status";
import type { LimitScopes } from "#core/model/flow/limit-scopes";
import { LIMITS_SERVICE } from "#core/model/index";
import type { BudgetSource } from "#runtime/calls/budget-source";
import { isConfined, ownScopeOf } from "#runtime/calls/inherited-scope";
import type { BuiltInCallParser, BuiltInCallResult } from "../execution/call-resolver.ts";
import { readBudgetsRequest } from "./permit-request.ts";

const CONFINED =
  "the service is confined to the scope of its call, and this limit may be another tenant's. " +
  "Name the own scope, as in model/acme. For a shared limit, declare it in stet.rules";

export function builtInBudgetCalls(source: BudgetSource): BuiltInCallParser {
  return (request, { isSend, caller }) => {
    const wrong = (problem: string) => ({ problem: `${LIMITS_SERVICE}/budgets: ${problem}` });
    const query = readBudgetsRequest(request, isSend);
    if (typeof query === "string") return wrong(query);
    const { path } = query;
    const visible = isConfined(caller)
      ? findConfinedLevels(source.limitScopes(), path, ownScopeOf(caller))
      : "all";
    if (visible === "none") return wrong(CONFINED);
    const answer = (all: readonly BudgetJson[]): BuiltInCallResult => {
      const budgets = all.filter(({ level }) => visible === "all" || level.includes("/"));
      return { kind: "answered", result: { kind: "success", value: encodeJson({ budgets }) } };
    };
    const retry = (error: unknown) => ({
      notYet: `budgets cannot be read now: ${errorMessage(error)}`,
    });
    return { lookUp: () => source.read(path).then(answer, retry) };
  };
}

/** Decides which levels of a path a confined handler may see: its own, and those that all share. */
function findConfinedLevels(
  { shared, scoped }: LimitScopes,
  path: string,
  scope: string | undefined,
): "all" | "below-first" | "none" {
  const [first = "", second] = path.split("/");
  if (scoped.includes(first)) return second === undefined || second === scope ? "all" : "none";
  if (first === scope || shared.includes(first)) return "all";
  // No service names this limit, so its first part may be the scope of another tenant.
  return second !== undefined && second === scope ? "below-first" : "none";
}
