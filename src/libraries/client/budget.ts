/** Budgets, as Stet reports them and as the libraries return them. */

/** The state of a budget in its current period. */
export interface Budget {
  /** The level that has the budget, such as `model/acme`. */
  readonly level: string;
  readonly unit: string;
  readonly amount: number;
  readonly left: number;
  readonly per: "hour" | "day" | "month";
  /** The end of the period, as an ISO 8601 text, so that it stays the same in JSON. */
  readonly resetsAt: string;
}

export type BudgetJson = Omit<Budget, "resetsAt"> & { readonly resets_at: string };

export function budgetOf({ resets_at: resetsAt, ...others }: BudgetJson): Budget {
  return { ...others, resetsAt };
}

/** Returns the budget in this unit that has the least left. */
export function lowestBudget(budgets: readonly BudgetJson[], unit: string): Budget | undefined {
  const ofUnit = budgets.filter((each) => each.unit === unit).map(budgetOf);
  return ofUnit.sort((one, other) => one.left - other.left)[0];
}
