/** The admin API's views of a scope. This file has only types, for the console. */
import type { BudgetJson } from "#core/model/flow/budget-status";

/** The response to `GET /stet/scopes/{scope}/budgets`. */
export interface ScopeBudgets {
  /** The budgets of the scope's own level, and then those of the levels `NAME/{scope}` by name. */
  readonly budgets: readonly BudgetJson[];
  /** True if the services have more such levels than one response covers. */
  readonly has_more: boolean;
}
