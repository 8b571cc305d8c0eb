/** Describes in words what a service's metadata does, including the changes that operators made. */
import type { MetadataEffect } from "#core/api-types/registry";
import {
  type CostAmountsTemplate,
  nameToLimitComponent,
  readConcurrencyAndRates,
} from "#core/model/flow/flow-metadata";
import type { HandlerGroupSettings } from "#core/model/flow/group-metadata";
import { FAILURE_OF_METADATA } from "#core/model/job-failure";
import type { ScopeRule } from "#core/model/services/calling-handler";
import { countsForApp } from "./app-bound.ts";
import {
  LISTED_NAMES_MAX,
  type LimitLevelRules,
  type LimitRuleMatcher,
  listFirstNames,
  printLimitTemplate,
  printTemplate,
} from "./limit-rules.ts";
import { objectSettingsOf } from "./object-settings.ts";
import type { FlowRule } from "./rule-document.ts";
import { counted, inWords, listRuleLimits, present } from "./rule-words.ts";
import type { StoredHandler, StoredService } from "./schema-document.ts";
import { declaredScopeRule } from "./scope-rule.ts";
import { flowDeclarationsOf, handlerFlowOf } from "./service-flow.ts";
import type { AppBound } from "./types.ts";

const SINGLETONS = {
  join: "a new call gets the result of the unfinished one",
  refuse: "a new call fails with 409 while another is unfinished",
  replace: "a new call cancels the unfinished one",
  next: "the newest call runs after the unfinished one",
} as const;

/**
 * Describes the effective settings of a service. A setting that all handlers share is listed once,
 * under the service.
 *
 * @param rules undefined if the client may not see the rules
 */
export function describeEffectiveSettings(
  service: StoredService,
  rules: LimitRuleMatcher | undefined,
): readonly MetadataEffect[] {
  const own = service.handlers.map((handler) => describeFlow(service, handler, rules));
  const shared = (own[0] ?? []).filter((text) => own.every((texts) => texts.includes(text)));
  const [ofService = [], ...ofHandlers] = describeShortForms(service, rules);
  const general = [...describeObjects(service), ...describeScopeRule(declaredScopeRule(service))];
  return [
    ...[...general, ...ofService, ...shared].map((text) => ({ subject: service.name, text })),
    ...service.handlers.flatMap(({ name }, at) =>
      [...(ofHandlers[at] ?? []), ...(own[at] ?? [])]
        .filter((text) => !shared.includes(text))
        .map((text) => ({ subject: `${service.name}/${name}`, text })),
    ),
  ];
}

/** All services of an app get the same words, so a registration prints them once. */
export function describeAppBound(
  bound: AppBound | undefined,
  rules: ReadonlyMap<string, FlowRule> | undefined,
): readonly MetadataEffect[] {
  if (bound === undefined) return [];
  const { pattern, concurrency } = bound;
  const rule = rules?.get(pattern);
  // The pattern names a service, which a client that sees no rules may not know.
  const other = rules === undefined ? "a rule" : `the rule ${pattern}`;
  const text =
    rule === undefined
      ? `at most ${counted(concurrency, "call")} at a time ` +
        `(the mount's option concurrency, or ${other}, changes that)`
      : `${other} replaces the mount's concurrency${rule.disabled ? ", and is disabled" : ""}`;
  return [{ subject: "App", text }];
}

/** A call has one limit, so flow control cannot hold these handlers to their app's bound too. */
export function describeOwnLimits(
  service: StoredService,
  bound: AppBound | undefined,
): readonly MetadataEffect[] {
  if (bound === undefined) return [];
  const text =
    "has a limit of its own, so the app's bound holds for it on each node and thread alone " +
    "(if you run several, give that limit a concurrency)";
  return service.handlers.flatMap((handler) => {
    const target = { serviceType: service.type, handlerType: handler.type };
    const isOnFailure = () => handler.metadata?.[FAILURE_OF_METADATA] !== undefined;
    const hasOwn =
      countsForApp(target, isOnFailure) && handlerFlowOf(service, handler)?.limit !== undefined;
    return hasOwn ? { subject: `${service.name}/${handler.name}`, text } : [];
  });
}

function describeObjects(service: StoredService): readonly string[] {
  const { expiresAfterMs, handler, fields } = objectSettingsOf(service);
  const isOperators = service.options.expires_after !== undefined;
  const origin = isOperators ? " (set by an operator)" : "";
  return present(
    expiresAfterMs === undefined
      ? isOperators && `state never expires${origin}`
      : `state expires after ${inWords(expiresAfterMs)} without a write${origin}`,
    handler && `the handler ${handler} runs before the state expires`,
    fields.length > 0 && `objects can be listed by ${fields.map(({ name }) => name).join(", ")}`,
  );
}

export function describeScopeRule(rule: ScopeRule | undefined): readonly string[] {
  return present(
    rule?.isRequired && "calls without a scope are refused",
    rule?.inherits && "a call from a handler inherits the scope of that handler",
    rule?.isConfined && "its handlers use only the streams, lists and links of their scope",
  );
}

/**
 * Describes `stet.concurrency` and `stet.rate`. Returns one list for the service, then one for each
 * handler.
 */
function describeShortForms(service: StoredService, rules: LimitRuleMatcher | undefined) {
  return flowDeclarationsOf(service).map((declaration, at): readonly string[] => {
    const short = readConcurrencyAndRates(declaration);
    if (short === undefined) return [];
    const path = (at === 0 ? [service.name] : [service.name, declaration.name]).map(
      nameToLimitComponent,
    );
    const pattern = path.join("/");
    const rule = rules?.byRoot.get(path[0] ?? "")?.find((each) => each.pattern === pattern);
    if (rule?.stored !== undefined) {
      const state = rule.stored.disabled ? ", and is disabled" : "";
      return [`the rule ${pattern} replaces stet.concurrency and stet.rate${state}`];
    }
    const { concurrency, rates = [] } = short;
    return listRuleLimits({ concurrency, flow: { rates } });
  });
}

function describeFlow(
  service: StoredService,
  handler: StoredHandler,
  rules: LimitRuleMatcher | undefined,
): readonly string[] {
  const flow = handlerFlowOf(service, handler);
  if (flow === undefined) return [];
  const { limit, cost, used, priority, group } = flow;
  const isNamed = flowDeclarationsOf({ ...service, handlers: [handler] }).some(
    ({ texts }) => texts.limit !== undefined,
  );
  const under = limit && rules ? `, under ${describeRules(rules.levelsOf(limit))}` : "";
  return present(
    isNamed && limit && `calls count against the limit ${printLimitTemplate(limit)}${under}`,
    cost.length > 0 && `each start costs ${printUnits(cost)}`,
    used && `the result says what was used: ${printUnits(used)}`,
    priority !== undefined && `calls have the priority ${priority}`,
    group && `${describePolicy(group)}${describeGroupName(service, group)}`,
  );
}

function describeRules(levels: readonly LimitLevelRules[]): string {
  const count = levels.reduce((sum, { rules }) => sum + rules.length, 0);
  const names = levels
    .flatMap(({ rules }) => rules.slice(0, LISTED_NAMES_MAX))
    .map(({ name, stored }) => (stored?.disabled ? `${name} (disabled)` : name));
  return count === 0
    ? "no rule"
    : `the rule${count === 1 ? "" : "s"} ${listFirstNames(names, count)}`;
}

function printUnits(units: CostAmountsTemplate): string {
  return units
    .map(([unit, count]) => `${typeof count === "number" ? count : `{${count.text}}`} ${unit}`)
    .join(" and ");
}

function describePolicy({ policy }: HandlerGroupSettings): string {
  const { mode, quietMs, maxWaitMs, itemsMax } = policy;
  if (mode !== "debounce" && mode !== "batch") return SINGLETONS[mode];
  const moments = present(
    itemsMax !== undefined && `at ${counted(itemsMax, "item")}`,
    quietMs !== undefined && `after ${inWords(quietMs)} without a new call`,
    maxWaitMs !== undefined && `${inWords(maxWaitMs)} after the first`,
  );
  const effect = mode === "batch" ? "calls run as a batch" : "only the last call runs";
  return `${effect}, ${moments.join(", or ")}`;
}

function describeGroupName({ type }: StoredService, { name }: HandlerGroupSettings): string {
  if (name?.some((part) => typeof part !== "string")) {
    return `; each ${printTemplate(name)} is a group`;
  }
  return type === "service" || name !== undefined
    ? "; all calls of a handler are one group"
    : "; each key is a group";
}
