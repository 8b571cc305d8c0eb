/** The flow-control rules that services declare in `stet.rules`, compared with those in force. */
import type { MetadataEffect } from "#core/api-types/registry";
import {
  type DeclaredRule,
  parseDeclaredRules,
  RULES_METADATA,
} from "#core/model/flow/declared-rules";
import type { ServiceRevision } from "./latest-services.ts";
import { type FlowRule, findDifferentLimits, writtenPatternOf } from "./rule-document.ts";
import { describeRuleLimits } from "./rule-words.ts";
import type { StoredService } from "./schema-document.ts";

const parsed = new WeakMap<StoredService, readonly DeclaredRule[]>();

/** Earlier versions stored metadata without checking it, so an invalid list declares nothing. */
export function declaredRulesOf(service: StoredService): readonly DeclaredRule[] {
  const text = service.metadata?.[RULES_METADATA];
  if (text === undefined) return [];
  const known = parsed.get(service);
  if (known !== undefined) return known;
  const result = parseDeclaredRules(text);
  const rules = result.ok ? result.value : [];
  parsed.set(service, rules);
  return rules;
}

/** A declared rule without settings only names a level. Operators own that level's rule. */
export function hasSettings({ concurrency, flow, disabled }: DeclaredRule): boolean {
  return concurrency !== undefined || flow !== undefined || disabled === true;
}

function rulesToSetOf(service: StoredService): readonly DeclaredRule[] {
  return declaredRulesOf(service).filter(hasSettings);
}

/** Returns each declared pattern once. If deployments disagree, the newest one wins. */
export function mergeDeclaredRules(revisions: readonly ServiceRevision[]): readonly DeclaredRule[] {
  const rules = revisions
    .toSorted((left, right) => left.deployment.createdAtMs - right.deployment.createdAtMs)
    .flatMap(({ service }) => rulesToSetOf(service));
  return [...new Map(rules.map((rule) => [rule.pattern, rule])).values()];
}

export function findDeclaredRuleProblems(service: StoredService): readonly string[] {
  const text = service.metadata?.[RULES_METADATA];
  const result = text === undefined ? undefined : parseDeclaredRules(text);
  const misplaced = service.handlers
    .filter(({ metadata }) => metadata?.[RULES_METADATA] !== undefined)
    .map(
      ({ name }) =>
        `${RULES_METADATA} of the handler ${service.name}/${name} is wrong: ` +
        "move it to the metadata of the service",
    );
  if (result?.ok !== false) return misplaced;
  const problem = `${RULES_METADATA} of the service ${service.name} is wrong: ${result.problem}`;
  return [problem, ...misplaced];
}

/** Finds a pattern that two services of one deployment declare differently. */
export function findDeclaredRuleConflict(services: Iterable<StoredService>): string | undefined {
  const first = new Map<string, { readonly service: string; readonly rule: DeclaredRule }>();
  for (const service of services) {
    for (const rule of rulesToSetOf(service)) {
      const other = first.get(rule.pattern) ?? { service: service.name, rule };
      first.set(rule.pattern, other);
      const fields = [
        ...findDifferentLimits(other.rule, rule),
        ...(["description", "scoped"] as const).filter(
          (field) => other.rule[field] !== rule[field],
        ),
      ];
      if (fields.length === 0) continue;
      return (
        `The services ${other.service} and ${service.name} declare the rule ` +
        `${writtenPatternOf(rule)} differently in ${RULES_METADATA}: see ${fields.join(", ")}. ` +
        "Make both the same, or declare the rule in one service only"
      );
    }
  }
  return undefined;
}

/**
 * Describes the rules that a service declares, and how the rules in force differ. The subject is
 * the rule, so that a line which several services share can be printed once.
 *
 * @param stored the rules in force by their patterns, or undefined if the client may not see them
 */
export function describeDeclaredRules(
  service: StoredService,
  stored: ReadonlyMap<string, FlowRule> | undefined,
): readonly MetadataEffect[] {
  return rulesToSetOf(service).flatMap((rule) => {
    const subject = `Rule ${writtenPatternOf(rule)}`;
    const declared = describeRuleLimits(rule);
    const present = stored?.get(rule.pattern);
    if (stored === undefined) return { subject, text: `declared as: ${declared}` };
    if (present === undefined) return { subject, text: `declared, but not set: ${declared}` };
    if (findDifferentLimits(rule, present).length === 0) return { subject, text: declared };
    const text = `${describeRuleLimits(present)} (the code declares: ${declared})`;
    return { subject, text };
  });
}
