import { APP_CONCURRENCY_METADATA } from "#runtime/schema/app-bound";
import { impliedRules, type SchemaSnapshot, type StoredService } from "#runtime/schema/index";
import { objectSettingsOf } from "#runtime/schema/object-settings";
import type { AdminServices } from "./admin-services.ts";
import { type RuleServices, requireRulesApplied } from "./routes/rules.ts";

/**
 * Waits until the partitions apply these services' `stet.concurrency`, `stet.rate`, bound,
 * `stet.expires-after` and `stet.index`, so that the settings hold for the first calls too.
 *
 * @param before the registry before the change, so that the removal of an expiry setting is awaited
 *   too
 * @throws ServerError `PARTITION_UNAVAILABLE`
 */
export async function awaitServiceSettingsApplied(
  { awaitLimits }: Pick<RuleServices, "awaitLimits">,
  declaring: readonly StoredService[],
  before: SchemaSnapshot,
): Promise<void> {
  const names = new Set(declaring.map(({ name }) => name));
  const earlier = before.document.deployments
    .flatMap(({ services }) => services)
    .filter(({ name }) => names.has(name));
  const tendsObjects = [...declaring, ...earlier].some((service) => {
    const { expiresAfterMs, fields } = objectSettingsOf(service);
    // Also wait if `expires_after` is set to `never`. The request may be a retry: its first try has
    // then removed the expiry from the registry, but the partitions may not have applied that yet.
    return expiresAfterMs || fields.length > 0 || service.options.expires_after !== undefined;
  });
  const hasBound = declaring.some(({ metadata }) => metadata?.[APP_CONCURRENCY_METADATA]);
  if (tendsObjects || hasBound || impliedRules(declaring).length > 0)
    await requireRulesApplied(awaitLimits);
}

/**
 * Waits until the partitions apply any object expiry setting that was changed or removed since
 * `before`. Until then, they may delete state that the change is meant to keep.
 *
 * @throws ServerError `PARTITION_UNAVAILABLE`
 */
export async function awaitObjectExpiryApplied(
  { awaitLimits, registry }: Pick<AdminServices, "awaitLimits" | "registry">,
  before: SchemaSnapshot,
): Promise<void> {
  const hasChanged = before.latestRevisions().some(({ service }) => {
    const now = registry.view().latestRevision(service.name)?.service;
    return now !== service && objectSettingsOf(service).expiresAfterMs !== undefined;
  });
  if (hasChanged) await requireRulesApplied(awaitLimits);
}
