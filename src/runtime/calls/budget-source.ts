import type { BudgetJson } from "#core/model/flow/budget-status";
import type { LimitScopes } from "#core/model/flow/limit-scopes";

/** A node provides this to the ingress and the invoker, which answer queries of budgets. */
export interface BudgetSource {
  /** Returns the budgets of all levels of a path. */
  read(path: string): Promise<readonly BudgetJson[]>;
  limitScopes(): LimitScopes;
}
