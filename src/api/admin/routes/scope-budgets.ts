import type { ScopeBudgets } from "#core/api-types/scopes";
import type { BudgetJson } from "#core/model/flow/budget-status";
import { isLevelOfScope, type LimitScopes } from "#core/model/flow/limit-scopes";
import { findScopeNameProblem } from "#core/model/index";
import { outsideRestrictionsError } from "#runtime/partition/index";
import { seesScopeCounters } from "#security/permissions/rule-visibility";
import { invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { createRouteBuilder } from "../route.ts";

export interface ScopeBudgetServices {
  readonly budgets: {
    /** Returns the budgets of all levels of a path. */
    read(path: string): Promise<readonly BudgetJson[]>;
    limitScopes(): LimitScopes;
  };
}

/** Each level is one query of its coordinator. */
const LEVELS_MAX = 100;

export const scopeBudgetsRoute = createRouteBuilder<AdminServices & ScopeBudgetServices>()({
  method: "GET",
  path: "/stet/scopes/{scope}/budgets",
  operationId: "view_scope_budgets",
  access: "read",
  subject: "rules",
  keepsLimits: true,
  tag: "limits",
  summary: "Get the budgets that count only one scope: what is left, and when each resets",
  replies: { 200: "The budgets of the scope, and of each limit that has a level for it" },
  errors: [400, 503],
  records: "nothing",

  async handle({ params: { scope = "" }, identity: { limits } }, { budgets }) {
    const problem = findScopeNameProblem(scope);
    if (problem !== undefined) throw invalidField("scope", problem);
    if (limits !== undefined && !seesScopeCounters(limits, scope)) {
      throw outsideRestrictionsError(limits);
    }
    const known = budgets.limitScopes();
    const levels = [scope, ...known.scoped.map((name) => `${name}/${scope}`)].filter((level) =>
      isLevelOfScope(known, level, scope),
    );
    // A query also returns the levels above, which all tenants share.
    const readOwn = async (level: string) =>
      (await budgets.read(level)).filter((budget) => budget.level === level);
    const found = await Promise.all(levels.slice(0, LEVELS_MAX).map(readOwn));
    const json: ScopeBudgets = { budgets: found.flat(), has_more: levels.length > LEVELS_MAX };
    return { status: 200, json };
  },
});
