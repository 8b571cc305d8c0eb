import { impliedRules, type SchemaSnapshot, type StoredService } from "#runtime/schema/index";
import { objectSettingsOf } from "#runtime/schema/object-settings";
import type { AdminServices } from "./admin-services.ts";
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

/**
 * Waits until partitions follow an expiry that has changed or ended since `before`. Until then,
 * they may remove state that the change is meant to keep.
 *
 * @throws ServerError `PARTITION_UNAVAILABLE`
 */
export async function followExpiry(
  { awaitLimits, registry }: Pick<AdminServices, "awaitLimits" | "registry">,
  before: SchemaSnapshot,
): Promise<void> {
  const hasChanged = before.latestRevisions().some(({ service }) => {
    const now = registry.view().latestRevision(service.name)?.service;
    return now !== service && objectSettingsOf(service).expiresAfterMs !== undefined;
  });
  if (hasChanged) await requireFollowed(awaitLimits);
}
