/** Finds metadata that an earlier version stored, and that takes effect with `finish-upgrade`. */
import type { MetadataEffect } from "#core/api-types/registry";
import type { UpgradedService } from "#core/api-types/server";
import { flowForCallWithoutInput } from "#core/model/flow/flow-metadata";
import { formatAllows } from "#core/records/formats";
import { describeEffectiveSettings, describeScopeRule } from "./in-force.ts";
import { printLimitTemplate } from "./limit-rules.ts";
import { objectSettingsOf } from "./object-settings.ts";
import type { StoredService } from "./schema-document.ts";
import type { SchemaSnapshot } from "./schema-snapshot.ts";
import { declaredScopeRule } from "./scope-rule.ts";
import { handlerFlowOf } from "./service-flow.ts";
import { servingRevisions } from "./service-reports.ts";

/** The services whose behaviour changes when the cluster goes from this format to the newest. */
export function findServicesChangedByUpgrade(
  snapshot: SchemaSnapshot,
  format: number,
): UpgradedService[] {
  return servingRevisions(snapshot).flatMap(({ service, deployment }) => {
    const effects = effectsOf(service, format);
    return effects.length === 0 ? [] : { name: service.name, deploymentId: deployment.id, effects };
  });
}

/**
 * Describes the service's metadata that has no effect in storage format `format`, but will after
 * the upgrade. Before format 5, that is all `stet.*` metadata.
 */
function effectsOf(service: StoredService, format: number): readonly MetadataEffect[] {
  if (!formatAllows(format, "flow-control")) return describeEffectiveSettings(service, undefined);
  const rule = declaredScopeRule(service);
  // Storage format 5 ignores the whole `stet.scope` value if it contains "confined", so all of it
  // takes effect with the upgrade.
  const isEarly = rule?.isConfined === true && !formatAllows(format, "confined-scopes");
  return [
    ...(isEarly ? describeScopeRule(rule).map((text) => ({ subject: service.name, text })) : []),
    ...(formatAllows(format, "limited-expiry") ? [] : describeLimitedExpiry(service)),
  ];
}

function describeLimitedExpiry(service: StoredService): readonly MetadataEffect[] {
  const handler = service.handlers.find(({ name }) => name === objectSettingsOf(service).handler);
  const flow = handler && handlerFlowOf(service, handler);
  const limit = flow && flowForCallWithoutInput(flow).limit;
  if (handler === undefined || limit === undefined) return [];
  const text = `its calls before an expiry count against the limit ${printLimitTemplate(limit)}`;
  return [{ subject: `${service.name}/${handler.name}`, text }];
}
