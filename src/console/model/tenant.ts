import type { StateCounts } from "#core/api-types/lists";
import type { ScopeBudgets } from "#core/api-types/scopes";
import { counted, formatCount } from "./format.ts";
import type { Sentence } from "./sentence.ts";

/**
 * Returns the sentence of a tenant's page, with the worst news first. It says nothing about a part
 * that has not loaded.
 */
export function describeTenant(
  scope: string,
  states: StateCounts | undefined,
  budgets: ScopeBudgets["budgets"] = [],
): Sentence {
  const { failing = 0, paused = 0, queued = 0, waiting = 0, running = 0 } = states ?? {};
  const spent = budgets.filter(({ left }) => left === 0);
  const [only] = spent;
  const counts = Object.entries({ failing, paused, queued, waiting, running })
    .filter(([, count]) => count > 0)
    .map(([state, count], at) =>
      at === 0
        ? `${counted(count, "run")} ${count === 1 ? "is" : "are"} ${state}`
        : `${formatCount(count)} ${state}`,
    );
  const runs = states === undefined ? "" : `${counts.join(", ") || "No run is in progress"}.`;
  if (only !== undefined) {
    const what =
      spent.length === 1 ? `its ${only.unit} for this ${only.per}` : `${spent.length} budgets`;
    return { strong: `${scope} has spent ${what}`, rest: `. ${runs}`, tone: "failed" };
  }
  const rest = runs && `: ${runs.replace(/^No/, "no")}`;
  return { strong: scope, rest, tone: failing + paused > 0 ? "failing" : "plain" };
}
