import { impliedRules, type StoredService } from "#runtime/schema/index";
import { type RuleServices, requireFollowed } from "./routes/rules.ts";

/**
 * Waits until partitions follow what these services ask for with `stet.concurrency` and
 * `stet.rate`, so that the first calls keep to it too.
 *
 * @throws ServerError `PARTITION_UNAVAILABLE`
 */
export async function followDeclaredLimits(
  { awaitLimits }: Pick<RuleServices, "awaitLimits">,
  declaring: readonly StoredService[],
): Promise<void> {
  if (impliedRules(declaring).length > 0) await requireFollowed(awaitLimits);
}
