import { impliedRules, type StoredService } from "#runtime/schema/index";
import { objectSettingsOf } from "#runtime/schema/object-settings";
import { type RuleServices, requireFollowed } from "./routes/rules.ts";

/**
 * Waits until partitions follow what these services ask for with `stet.concurrency`,
 * `stet.rate`, `stet.expires-after` and `stet.index`, so that it holds for the first calls too.
 *
 * @throws ServerError `PARTITION_UNAVAILABLE`
 */
export async function followDeclaredLimits(
  { awaitLimits }: Pick<RuleServices, "awaitLimits">,
  declaring: readonly StoredService[],
): Promise<void> {
  const tendsObjects = declaring
    .map(objectSettingsOf)
    .some((each) => each.expiresAfterMs || each.fields.length > 0);
  if (tendsObjects || impliedRules(declaring).length > 0) await requireFollowed(awaitLimits);
}
