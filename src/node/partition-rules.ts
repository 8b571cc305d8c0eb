/**
 * Derives the rules that partitions apply from the cluster's rules and from the metadata of
 * services.
 */

import type { ConditionFinding } from "#base/conditions";
import { readFlowSettings, UNLIMITED_CONCURRENCY } from "#core/model/index";
import { KEY_ORDER_INDEX_SOURCE } from "#core/model/services/object-settings";
import { formatAllows } from "#core/records/formats";
import { type LimitRule, type PartitionRule, pauseRuleOfQueue } from "#core/state-machine/index";
import type { ObjectCatalogueRule } from "#core/state-machine/objects/catalogue";
import { findContractMismatches } from "#runtime/schema/contract-templates";
import {
  cachedServiceMetadataReports,
  constantHandlerLimits,
  type FlowRule,
  findServiceMetadataProblems,
  impliedRules,
  type RuleDocument,
  type SchemaSnapshot,
  servingRevisions,
  zoneOffsets,
} from "#runtime/schema/index";
import { limitScopesOf } from "#runtime/schema/limit-scopes";
import { findIneffectiveMetadata } from "#runtime/schema/metadata-warnings";
import { objectSettingsOf } from "#runtime/schema/object-settings";
import { appRules } from "#runtime/schema/service-flow";
import { toolCatalogueOf } from "#runtime/schema/tools";

interface RuleContext {
  /** The format that the cluster has enabled. */
  readonly format: number;
  readonly nowMs: number;
}

export function rulesFromDocument(
  document: RuleDocument,
  present: RuleContext,
): readonly PartitionRule[] {
  const limits = document.rules.map((rule) => limitOf(rule, present));
  return [...limits, ...document.pausedQueues.map(pauseRuleOfQueue)].filter(
    (rule) => rule !== undefined,
  );
}

/**
 * Returns the rules that `stet.concurrency`, `stet.rate` and `stet.app-concurrency` declare, except
 * where an operator has a rule with the same pattern.
 */
export function limitRulesFromMetadata(
  document: RuleDocument,
  schema: SchemaSnapshot,
): readonly LimitRule[] {
  if (schema.allowsFlow?.() === false) return [];
  const taken = new Set(document.rules.map(({ pattern }) => pattern));
  const implied = [...impliedRules(schema.callableServices()), ...appRules(schema.appBounds)];
  return implied.filter(({ pattern }) => !taken.has(pattern));
}

/**
 * Returns the partition rule that turns on the format feature `waits` (time-limited leases on
 * slots, among other things). The rule also lists each handler's limit path, if that is the same
 * for all calls.
 * @param released the services that run although the cluster is paused
 */
export function buildWaitsFeatureRule(
  schema: SchemaSnapshot,
  format: number,
  released: Iterable<string> = [],
): PartitionRule {
  // In an earlier format no call could pass the bound, so only each node holds an app to it.
  const bounds = formatAllows(format, "app-bounds") ? schema.appBounds : new Map();
  const handlerLimits = constantHandlerLimits(schema.callableServices(), bounds);
  return {
    kind: "waits",
    handlerLimits,
    released: [...released],
    limitScopes: limitScopesOf(schema),
    isolatesFailures: formatAllows(format, "isolated-failures") || undefined,
    refundsPauses: formatAllows(format, "pause-refunds") || undefined,
    sparesSends: formatAllows(format, "spared-sends") || undefined,
  };
}

/**
 * Returns the rules that `stet.expires-after` and `stet.index` declare. An encrypted cluster stores
 * no index.
 */
export function objectRulesFromMetadata(
  schema: SchemaSnapshot,
  storesIndex: boolean,
  format: number,
): readonly ObjectCatalogueRule[] {
  return schema.latestRevisions().flatMap(({ service }): ObjectCatalogueRule | never[] => {
    const { expiresAfterMs, handler, fields } = objectSettingsOf(service);
    const isIndexed = storesIndex && fields.length > 0;
    if (expiresAfterMs === undefined && !isIndexed) return [];
    const sources = isIndexed
      ? [...new Set([KEY_ORDER_INDEX_SOURCE, ...fields.map(({ source }) => source)])]
      : [];
    const marksUnreadable = (isIndexed && formatAllows(format, "unreadable-state")) || undefined;
    const rule = { service: service.name, expiresAfterMs, handler, sources, marksUnreadable };
    return { kind: "objects", ...rule };
  });
}

/**
 * Returns the first invalid flow-control field in the services' metadata. Earlier versions
 * registered such fields without validation.
 */
export function findInvalidFlowMetadata(
  schema: SchemaSnapshot,
): readonly { readonly detail: string }[] {
  const problems = schema
    .latestRevisions()
    .flatMap(({ service }) => findServiceMetadataProblems(service));
  return problems.slice(0, 1).map((detail) => ({ detail }));
}

/** Returns a finding for each service with `stet.*` metadata that has no effect. */
export function ineffectiveMetadataFindings(schema: SchemaSnapshot): readonly ConditionFinding[] {
  return byService([
    ...servingRevisions(schema).flatMap((revision) =>
      findIneffectiveMetadata(revision).map((text) => ({ service: revision.service.name, text })),
    ),
    ...toolCatalogueOf(schema.document).problems,
  ]);
}

/**
 * Returns health findings for mismatches: limits and cost units that the flow-control rules name
 * but no service's metadata does, or the other way round.
 */
export function unmatchedLimitFindings(
  document: RuleDocument,
  schema: SchemaSnapshot,
): readonly ConditionFinding[] {
  if (schema.allowsFlow?.() === false) return [];
  const { unmatched } = cachedServiceMetadataReports(schema, document);
  return byService(unmatched.map(({ services: [service], text }) => ({ service, text })));
}

/**
 * Returns a health finding for each service whose flow-control templates do not match its contract.
 */
export function findTemplateMismatches(schema: SchemaSnapshot): readonly ConditionFinding[] {
  const { contracts } = schema;
  if (contracts === undefined) return [];
  return byService(
    servingRevisions(schema).flatMap(({ service }) => {
      const texts = findContractMismatches(service, contracts.get(service.name));
      return texts.map((text) => ({ service: service.name, text }));
    }),
  );
}

/**
 * Groups messages into one health finding for each service, and one for the messages without a
 * service. Each finding quotes its first message and counts the rest.
 */
function byService(
  found: readonly { readonly service: string | undefined; readonly text: string }[],
): readonly ConditionFinding[] {
  return [...Map.groupBy(found, ({ service }) => service)].map(([service, own]) => {
    const [first, ...others] = new Set(own.map(({ text }) => text));
    const detail = `${first}${others.length > 0 ? ` (and ${others.length} more)` : ""}`;
    return service === undefined ? { detail } : { service, detail };
  });
}

/** Converts a rule for the partitions. Returns undefined if it is disabled or sets no limit. */
function limitOf(rule: FlowRule, { format, nowMs }: RuleContext): LimitRule | undefined {
  const { pattern, concurrency, flow, disabled } = rule;
  if (disabled || (concurrency === undefined && flow === undefined)) return undefined;
  // Before the format `flow-control`, omit the `flow` field from plain concurrency rules. A rule
  // with further settings always keeps it, even if this node has not yet learned that the format is
  // enabled.
  if (flow === undefined && concurrency !== undefined && !formatAllows(format, "flow-control")) {
    return { kind: "limit", pattern, concurrency };
  }
  const offsets = flow?.time_zone === undefined ? [] : zoneOffsets(flow.time_zone, nowMs);
  return {
    kind: "limit",
    pattern,
    concurrency: concurrency ?? UNLIMITED_CONCURRENCY,
    flow: readFlowSettings(flow ?? {}, offsets),
  };
}
