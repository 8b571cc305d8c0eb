/**
 * Builds the reports on service metadata that registrations, `stet services describe`, the console
 * and notices show.
 */
import type { ServiceMetadataReport } from "#core/api-types/registry";
import { appPatternOf, findAppBounds } from "./app-bound.ts";
import { findContractMismatches, type ServiceContract } from "./contract-templates.ts";
import { describeAppBound, describeEffectiveSettings, describeOwnLimits } from "./in-force.ts";
import { canaryDeploymentsOf, newestRevisionsOf, type ServiceRevision } from "./latest-services.ts";
import { LimitRuleMatcher } from "./limit-rules.ts";
import { findAmbiguousTemplateFields, findIneffectiveMetadata } from "./metadata-warnings.ts";
import type { FlowRule, RuleDocument } from "./rule-document.ts";
import type { SchemaSnapshot } from "./schema-snapshot.ts";
import { findServiceMetadataProblems } from "./service-flow.ts";
import { describeDeclaredRules } from "./service-rules.ts";
import { toolCatalogueOf } from "./tools.ts";
import type { AppBound } from "./types.ts";
import { findUnmatchedLimits, type UnmatchedLimit } from "./unmatched-limits.ts";

const WARNINGS_MAX = 50;
/**
 * Most warnings for one rule. The limit is low, since one request may write thousands of rules and
 * gets the warnings for each.
 */
const RULE_WARNINGS_MAX = 5;

/**
 * Builds the reports on services' `stet.*` metadata (effective settings and warnings) for one
 * registry snapshot and one list of rules. It matches limits against rules only once, in the
 * constructor.
 */
export class ServiceMetadataReports {
  readonly #snapshot: SchemaSnapshot;
  readonly #rules: LimitRuleMatcher | undefined;
  /** The stored rules by their patterns. */
  readonly #stored: ReadonlyMap<string, FlowRule> | undefined;
  readonly #bounds: ReadonlyMap<string, AppBound>;
  readonly unmatched: readonly UnmatchedLimit[];

  /**
   * @param rules undefined if the client may not see the rules
   * @param planned revisions to treat as the latest, such as those of a new release
   */
  constructor(
    snapshot: SchemaSnapshot,
    rules: readonly FlowRule[] | undefined,
    planned: readonly ServiceRevision[] = [],
  ) {
    this.#snapshot = snapshot;
    const all = [...snapshot.latestRevisions(), ...planned];
    const latest = [...new Map(all.map((each) => [each.service.name, each])).values()];
    const services = latest.map(({ service }) => service);
    this.#bounds = findAppBounds(latest);
    this.#rules = rules && new LimitRuleMatcher(services, rules);
    this.#stored = rules && new Map(rules.map((rule) => [rule.pattern, rule]));
    const canaries = canaryDeploymentsOf(snapshot.document).flatMap((each) => each.services);
    const declaring = [...services, ...canaries];
    this.unmatched = this.#rules ? findUnmatchedLimits(services, this.#rules, declaring) : [];
  }

  /**
   * Returns the report for a revision. Omits empty lists, so that a service without `stet.*`
   * metadata looks the same as in Restate.
   */
  of(revision: ServiceRevision): ServiceMetadataReport {
    const { service } = revision;
    const isInForce = this.#snapshot.allowsFlow?.() !== false;
    const inForce = isInForce
      ? [
          ...describeAppBound(this.#bounds.get(service.name), this.#stored),
          ...describeOwnLimits(service, this.#bounds.get(service.name)),
          ...describeEffectiveSettings(service, this.#rules),
          ...describeDeclaredRules(service, this.#stored),
        ]
      : [];
    const warnings = [
      ...findServiceMetadataProblems(service),
      ...findContractMismatches(service, this.#snapshot.contracts?.get(service.name)),
      ...findIneffectiveMetadata(revision),
      ...toolCatalogueOf(this.#snapshot.document)
        .problems.filter((problem) => problem.service === service.name)
        .map(({ text }) => text),
      ...textsOf(this.unmatched.filter(({ services }) => services.includes(service.name))),
      ...findAmbiguousTemplateFields(service),
      ...this.#findFormerAppRules(service.name),
    ];
    return { in_force: inForce.length > 0 ? inForce : undefined, warnings: bounded(warnings) };
  }

  /** A bound has the name of its app's oldest service, and a rule does not follow a new name. */
  #findFormerAppRules(service: string): readonly string[] {
    const pattern = this.#bounds.get(service)?.pattern;
    const stored = this.#stored;
    if (pattern !== appPatternOf(service) || stored === undefined || stored.has(pattern)) return [];
    const current = new Set(this.#bounds.values().map((bound) => bound.pattern));
    const former = [...stored.keys()].filter((it) => /^app\.[^/]+$/.test(it) && !current.has(it));
    return former.map(
      (it) =>
        `the rule ${it} bounds no app. If it was for that of ${service}, repeat it with ` +
        `"stet rules set ${pattern}", and run "stet rules delete ${it}"`,
    );
  }

  /** The warnings about each of these rules, by their patterns. */
  ofRules(rules: readonly FlowRule[]): ReadonlyMap<string, readonly string[]> {
    const found = new Map(rules.map(({ pattern }) => [pattern, new Set<string>()]));
    for (const { text, rules: concerned } of this.unmatched) {
      for (const { pattern } of concerned) {
        const texts = found.get(pattern);
        if (texts !== undefined && texts.size < RULE_WARNINGS_MAX) texts.add(text);
      }
    }
    const warned = [...found].filter(([, texts]) => texts.size > 0);
    return new Map(warned.map(([pattern, texts]) => [pattern, [...texts]]));
  }

  ofAllRules(): readonly string[] | undefined {
    return bounded(textsOf(this.unmatched));
  }
}

const lastReports = new WeakMap<SchemaSnapshot, readonly [RuleDocument, ServiceMetadataReports]>();

/**
 * Returns the reports, cached per snapshot and rule document. Pages poll for them, and comparing
 * thousands of rules is slow.
 */
export function cachedServiceMetadataReports(
  snapshot: SchemaSnapshot,
  ruleDocument: RuleDocument,
): ServiceMetadataReports {
  const [lastRuleDocument, last] = lastReports.get(snapshot) ?? [];
  const reports =
    last && lastRuleDocument === ruleDocument
      ? last
      : new ServiceMetadataReports(snapshot, ruleDocument.rules);
  lastReports.set(snapshot, [ruleDocument, reports]);
  return reports;
}

/** The revisions that take new calls: the latest, and those of running releases. */
export function servingRevisions(snapshot: SchemaSnapshot): readonly ServiceRevision[] {
  return [
    ...snapshot.latestRevisions(),
    ...newestRevisionsOf(canaryDeploymentsOf(snapshot.document)).values(),
  ];
}

/**
 * Returns a warning for each template of a service that does not fit `contract`, in the revisions
 * that take calls.
 */
export function findContractWarnings(
  snapshot: SchemaSnapshot,
  name: string,
  contract: ServiceContract,
): readonly string[] {
  const revisions = servingRevisions(snapshot).filter(({ service }) => service.name === name);
  const found = revisions.flatMap(({ service }) => findContractMismatches(service, contract));
  return bounded([...new Set(found)]) ?? [];
}

function textsOf(found: readonly UnmatchedLimit[]): readonly string[] {
  return found.map(({ text }) => text);
}

function bounded(warnings: readonly string[]): readonly string[] | undefined {
  const hidden = warnings.length - WARNINGS_MAX;
  if (hidden <= 0) return warnings.length > 0 ? warnings : undefined;
  return [...warnings.slice(0, WARNINGS_MAX), `${hidden} more warnings are not shown`];
}
