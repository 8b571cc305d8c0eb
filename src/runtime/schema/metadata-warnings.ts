/**
 * Warns about metadata that registration accepts, but that probably does not do what its author
 * wants.
 */

import { shortenText } from "#core/model/encoding/shorten-text";
import { compileTemplate } from "#core/model/flow/call-template";
import { RULES_METADATA } from "#core/model/flow/declared-rules";
import { FLOW_METADATA, flowForCallWithoutInput } from "#core/model/flow/flow-metadata";
import { ABOUT_METADATA, parseAboutFields } from "#core/model/index";
import { OBJECT_METADATA } from "#core/model/services/object-settings";
import { TOOL_METADATA, TOOL_ONCE_METADATA } from "#core/model/tools";
import { suggestKey } from "#platform/config/suggestion";
import { APP_CONCURRENCY_METADATA } from "./app-bound.ts";
import type { ServiceRevision } from "./latest-services.ts";
import { printLimitTemplate } from "./limit-rules.ts";
import { objectSettingsOf, objectSettingText } from "./object-settings.ts";
import type { StoredService } from "./schema-document.ts";
import { declaredScopeRule, SCOPE_METADATA } from "./scope-rule.ts";
import { flowDeclarationsOf, handlerFlowOf } from "./service-flow.ts";
import { SCHEDULE_METADATA } from "./service-schedules.ts";

export const KNOWN_METADATA_NAMES: readonly string[] = [
  ...FLOW_METADATA.map((field) => `stet.${field}`),
  ...Object.values(OBJECT_METADATA),
  APP_CONCURRENCY_METADATA,
  SCOPE_METADATA,
  RULES_METADATA,
  SCHEDULE_METADATA,
  ABOUT_METADATA,
  TOOL_METADATA,
  TOOL_ONCE_METADATA,
];
/**
 * Matches `stet.*` names, including those with the wrong case or another separator than the dot.
 */
const OUR_NAME = /^\s*stet[._:/ -]/i;
/** Synonyms of metadata names, which differ too much from the name to be detected as typos. */
const OTHER_WORDS: readonly (readonly [RegExp, string])[] = [
  [/^on.?expir/, OBJECT_METADATA.on_expiry],
  [/expir|ttl/, OBJECT_METADATA.expires_after],
  [/^app.?concurren/, APP_CONCURRENCY_METADATA],
  [/concurren|parallel/, "stet.concurrency"],
  [/^rate|throttl/, "stet.rate"],
  [/^ind(?:ex|ic)/, OBJECT_METADATA.index],
  [/^usage/, "stet.used"],
  [/^prio/, "stet.priority"],
  [/once$/, TOOL_ONCE_METADATA],
  [/^cron/, SCHEDULE_METADATA],
  [/^mcp/, TOOL_METADATA],
];
/** The conventional `stet.group` value for a call group that is meant to contain all calls. */
const ALL_KEYS = "all";
const NAME_LENGTH_MAX = 80;
const TEMPLATE_FIELDS = ["limit", "cost", "used", "group"] as const;

/**
 * Returns a warning for each `stet.*` name that has no effect, because it is unknown or misplaced.
 */
export function findIneffectiveMetadata({
  service,
  deployment,
}: ServiceRevision): readonly string[] {
  const declarations = [
    { where: `service ${service.name}`, metadata: service.metadata },
    ...service.handlers.map(({ name, metadata }) => {
      return { where: `handler ${service.name}/${name}`, metadata };
    }),
  ];
  return [
    ...declarations.flatMap(({ where, metadata }) => [
      ...ourNames(metadata)
        .filter((name) => !KNOWN_METADATA_NAMES.includes(name))
        .map((name) => describeUnknown(name, where)),
      ...checkAbout(metadata?.[ABOUT_METADATA], where),
    ]),
    ...findLonelyNames(service),
    ...(service.metadata?.[SCHEDULE_METADATA] === undefined
      ? []
      : [
          `${SCHEDULE_METADATA} of the service ${service.name} has no effect: move it to a handler`,
        ]),
    ...ourNames(deployment.metadata).map(
      (name) =>
        `${quote(name)} of the deployment has no effect: Stet reads only the metadata of ` +
        "services and handlers",
    ),
  ];
}

function ourNames(metadata: StoredService["metadata"]): readonly string[] {
  return Object.keys(metadata ?? {}).filter((name) => OUR_NAME.test(name));
}

function quote(name: string): string {
  return JSON.stringify(shortenText(name, NAME_LENGTH_MAX));
}

function describeUnknown(name: string, where: string): string {
  const word = name.replace(OUR_NAME, "").trim().toLowerCase().slice(0, NAME_LENGTH_MAX);
  const words = KNOWN_METADATA_NAMES.map((each) => each.replace("stet.", ""));
  const near = suggestKey(word, words) ?? words.find((each) => word.startsWith(each));
  const meant =
    OTHER_WORDS.find(([pattern]) => pattern.test(word))?.[1] ?? (near && `stet.${near}`);
  const advice = meant
    ? ` (did you mean ${meant}?)`
    : `. The names are ${KNOWN_METADATA_NAMES.join(", ")}`;
  return `${quote(name)} of the ${where} is unknown, and has no effect${advice}`;
}

function checkAbout(text: string | undefined, where: string): readonly string[] {
  const { problem } = parseAboutFields(text ?? "");
  if (problem === undefined) return [];
  return [
    `A part of ${ABOUT_METADATA} of the ${where} has no effect: ${shortenText(problem, 300)}`,
  ];
}

/**
 * Warns about metadata that only modifies another setting, if that setting is missing. It does not
 * warn if an operator has switched the setting off.
 */
function findLonelyNames(service: StoredService): readonly string[] {
  const { name, handlers, options } = service;
  const lonely = (field: string, needed: string) =>
    `${field} of the service ${name} has no effect without ${needed}`;
  const lacksExpiry =
    objectSettingText(service, "on_expiry") !== undefined &&
    objectSettingText(service, "expires_after") === undefined &&
    options.expires_after === undefined;
  const [general, ...own] = flowDeclarationsOf(service);
  const lacksPolicy =
    general?.texts.group !== undefined &&
    !own.some(({ isUncombined }) => isUncombined) &&
    !handlers.some((handler) => handlerFlowOf(service, handler)?.group);
  return [
    ...(lacksExpiry ? [lonely(OBJECT_METADATA.on_expiry, OBJECT_METADATA.expires_after)] : []),
    ...(lacksPolicy ? [lonely("stet.group", "stet.debounce, stet.batch or stet.singleton")] : []),
  ];
}

/**
 * Warns about each template field in a service's flow-control metadata that may read another value
 * than its author expects. Also warns about a `stet.group` that is a fixed text, and about a limit
 * whose fields an expiry handler's call lacks.
 */
export function findAmbiguousTemplateFields(service: StoredService): readonly string[] {
  const hasScopeRule = declaredScopeRule(service) !== undefined;
  const found = flowDeclarationsOf(service).flatMap(({ name, texts }, at) => {
    const where = at === 0 ? `service ${name}` : `handler ${service.name}/${name}`;
    return TEMPLATE_FIELDS.flatMap((field) => {
      const template = compileTemplate(texts[field] ?? "");
      const location = `in stet.${field} of the ${where}`;
      const source = field === "used" ? "result" : "input";
      return (template.ok ? template.value : []).flatMap((part) => {
        if (typeof part === "string") return [];
        if (part.kind === "scope" && (field === "limit" || field === "group")) {
          if (hasScopeRule) return [];
          return (
            `{scope} ${location} is the scope of the call, but the service neither requires nor ` +
            `inherits one. Add ${SCOPE_METADATA} = "confined", or write {$.scope} for the ` +
            "member of the input"
          );
        }
        if (part.kind === "key" && service.type === "service") {
          return (
            `{key} ${location} is always missing, since the service has no keys. ` +
            "Write {$.key} for the member of the input"
          );
        }
        if (part.kind === "key" || part.kind === "header" || part.text.startsWith("$")) return [];
        const path = /^[.[]/.test(part.text) ? `$${part.text}` : `$.${part.text}`;
        return `{${part.text}} ${location} reads the ${source}. Write {${path}} to say so`;
      });
    });
  });
  return [...new Set(found), ...findFixedGroups(service), ...checkExpiryLimit(service)];
}

/**
 * Warns about a `stet.group` that is the same text for all calls, for example because the braces
 * around a field were forgotten. The calls of unrelated callers would then share a result.
 */
function findFixedGroups(service: StoredService): readonly string[] {
  return flowDeclarationsOf(service).flatMap(({ name, texts: { group = ALL_KEYS } }, at) => {
    const where = at === 0 ? `service ${name}` : `handler ${service.name}/${name}`;
    const path = /\$[.[][^\s/,]*/.exec(group.replaceAll(/\{[^{}]*\}/g, " "))?.[0];
    if (path === undefined && (group.includes("{") || group === ALL_KEYS)) return [];
    const meant = path ?? (/^(key$|scope$|header\.)/.test(group) ? group : `$.${group}`);
    return (
      `${quote(path ?? group)} in stet.group of the ${where} is a fixed text, the same for all ` +
      `calls. Write {${shortenText(meant, NAME_LENGTH_MAX)}} to read a value, or "${ALL_KEYS}" ` +
      "for one group"
    );
  });
}

function checkExpiryLimit(service: StoredService): readonly string[] {
  const handler = service.handlers.find(({ name }) => name === objectSettingsOf(service).handler);
  const flow = handler && handlerFlowOf(service, handler);
  const left = flow && flowForCallWithoutInput(flow).limit;
  if (flow?.limit === undefined || left?.length === flow.limit.length) return [];
  return [
    `An expiry calls ${service.name}/${handler?.name} without input, so it counts against ` +
      `${left ? `only ${printLimitTemplate(left)}` : "no limit"} ` +
      `instead of ${printLimitTemplate(flow.limit)}. ` +
      "Give that handler a stet.limit with {scope} or {key}",
  ];
}
