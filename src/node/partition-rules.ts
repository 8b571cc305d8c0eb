/**
 * Derives the rules that partitions apply from the cluster's rules and from the metadata of
 * services.
 */

import type { ConditionFinding } from "#base/conditions";
import { ANY_CONCURRENCY, readFlowSettings } from "#core/model/index";
import { KEY_SOURCE } from "#core/model/services/object-settings";
import { allows } from "#core/records/formats";
import { type LimitRule, type PartitionRule, pauseOf } from "#core/state-machine/index";
import type { ObjectRule } from "#core/state-machine/objects/catalogue";
import { findContractMismatches } from "#runtime/schema/contract-templates";
import {
  currentReports,
  type FlowRule,
  findFlowProblems,
  fixedLimits,
  impliedRules,
  type RuleDocument,
  type SchemaSnapshot,
  servingRevisions,
  zoneOffsets,
} from "#runtime/schema/index";
import { findIneffectiveMetadata } from "#runtime/schema/metadata-warnings";
import { objectSettingsOf } from "#runtime/schema/object-settings";

interface RuleContext {
  /** The format that the cluster has enabled. */
  readonly format: number;
  readonly nowMs: number;
}

export function partitionRules(
  document: RuleDocument,
  present: RuleContext,
): readonly PartitionRule[] {
  const limits = document.rules.map((rule) => limitOf(rule, present));
  return [...limits, ...document.pausedQueues.map(pauseOf)].filter((rule) => rule !== undefined);
}

/**
 * Returns the rules that `stet.concurrency` and `stet.rate` declare, except where an operator has a
 * rule with the same pattern.
 */
export function declaredRules(
  document: RuleDocument,
  schema: SchemaSnapshot,
): readonly LimitRule[] {
  if (schema.allowsFlow?.() === false) return [];
  const taken = new Set(document.rules.map(({ pattern }) => pattern));
  return impliedRules(schema.callableServices()).filter(({ pattern }) => !taken.has(pattern));
}

/**
 * Returns the rule `waits`, which has the fixed limits of handlers.
 *
 * @param released the services that run although the cluster is paused
 */
export function waitRule(schema: SchemaSnapshot, released: Iterable<string> = []): PartitionRule {
  const handlerLimits = fixedLimits(schema.callableServices());
  return { kind: "waits", handlerLimits, released: [...released] };
}

/**
 * Returns the rules that `stet.expires-after` and `stet.index` declare. An encrypted cluster stores
 * no index.
 */
export function objectRules(
  schema: SchemaSnapshot,
  storesIndex: boolean,
  format: number,
): readonly ObjectRule[] {
  return schema.latestRevisions().flatMap(({ service }): ObjectRule | never[] => {
    const { expiresAfterMs, handler, fields } = objectSettingsOf(service);
    const isIndexed = storesIndex && fields.length > 0;
    if (expiresAfterMs === undefined && !isIndexed) return [];
    const sources = isIndexed
      ? [...new Set([KEY_SOURCE, ...fields.map(({ source }) => source)])]
      : [];
    const marksUnreadable = (isIndexed && allows(format, "unreadable-state")) || undefined;
    const rule = { service: service.name, expiresAfterMs, handler, sources, marksUnreadable };
    return { kind: "objects", ...rule };
  });
}

/**
 * Returns the first invalid field of flow metadata. Earlier versions registered it without checks.
 */
export function ignoredMetadata(schema: SchemaSnapshot): readonly { readonly detail: string }[] {
  const problems = schema.latestRevisions().flatMap(({ service }) => findFlowProblems(service));
  return problems.slice(0, 1).map((detail) => ({ detail }));
}

/** Returns a finding for each service with `stet.*` metadata that has no effect. */
export function unknownMetadata(schema: SchemaSnapshot): readonly ConditionFinding[] {
  return byService(
    servingRevisions(schema).flatMap((revision) =>
      findIneffectiveMetadata(revision).map((text) => ({ service: revision.service.name, text })),
    ),
  );
}

/**
 * Returns findings for the units and limits that appear only in the rules, or only in the metadata.
 */
export function unmatchedLimits(
  document: RuleDocument,
  schema: SchemaSnapshot,
): readonly ConditionFinding[] {
  if (schema.allowsFlow?.() === false) return [];
  const { unmatched } = currentReports(schema, document);
  return byService(unmatched.map(({ services: [service], text }) => ({ service, text })));
}

/** Returns a finding for each service whose templates do not match its contract. */
export function unmatchedTemplates(schema: SchemaSnapshot): readonly ConditionFinding[] {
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
 * Groups texts into one finding for each service, and one for those without a service. Each quotes
 * its first text.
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
  // A node may receive a rule before it learns of the format that allowed the rule.
  if (flow === undefined && concurrency !== undefined && !allows(format, "flow-control")) {
    return { kind: "limit", pattern, concurrency };
  }
  const offsets = flow?.time_zone === undefined ? [] : zoneOffsets(flow.time_zone, nowMs);
  return {
    kind: "limit",
    pattern,
    concurrency: concurrency ?? ANY_CONCURRENCY,
    flow: readFlowSettings(flow ?? {}, offsets),
  };
}
