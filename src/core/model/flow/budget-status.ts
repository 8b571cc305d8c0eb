/** The state of one budget, as queries and refusals report it. */
import { formatRfc3339 } from "../encoding/format-time.ts";
import type { Budget } from "./flow.ts";

/** The metadata key under which a refusal describes the budget that is spent, as JSON text. */
export const BUDGET_METADATA_KEY = "budget";

export interface BudgetStatus {
  /** The path of the level that has the budget, such as `model/acme`. */
  readonly level: string;
  readonly unit: string;
  readonly amount: number;
  /** The units that are neither used nor reserved. It is 0 if the budget is overspent. */
  readonly left: number;
  readonly per: Budget["per"];
  readonly resetsAtMs: number;
}

export type BudgetJson = Omit<BudgetStatus, "resetsAtMs"> & { readonly resets_at: string };

export function toBudgetJson(budget: BudgetStatus): BudgetJson {
  const { level, unit, amount, left, per, resetsAtMs } = budget;
  return { level, unit, amount, left, per, resets_at: formatRfc3339(resetsAtMs) };
}
