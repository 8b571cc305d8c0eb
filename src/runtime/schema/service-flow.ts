/** The flow control that a service and its handlers declare. */

import { ServerError } from "#core/errors/index";
import {
  compileFlow,
  FLOW_METADATA,
  type FlowDeclaration,
  type FlowMetadataName,
  flowForCallWithoutInput,
  flowMetadataTextsOf,
  GROUP_POLICY_FIELDS,
  type HandlerFlow,
  nameToLimitComponent,
  readConcurrencyAndRates,
} from "#core/model/flow/flow-metadata";
import { readFlowSettings, UNLIMITED_CONCURRENCY } from "#core/model/index";
import { FAILURE_OF_METADATA } from "#core/model/job-failure";
import { OBJECT_METADATA } from "#core/model/services/object-settings";
import type { HandlerLimit } from "#core/state-machine/flow-control/wait-rule";
import type { LimitRule } from "#core/state-machine/index";
import { countsForApp, findAppBoundProblems } from "./app-bound.ts";
import { objectSettingsOf } from "./object-settings.ts";
import type { StoredHandler, StoredService } from "./schema-document.ts";
import { findScopeProblems, SCOPE_METADATA } from "./scope-rule.ts";
import { findDeclaredRuleProblems } from "./service-rules.ts";
import type { AppBound } from "./types.ts";

/**
 * Compiles the flow control settings of a handler. Earlier versions stored metadata without
 * checking it, so an invalid field is ignored.
 */
export function handlerFlowOf(
  service: StoredService,
  handler: StoredHandler,
): HandlerFlow | undefined {
  const flow = compileFlow(serviceDeclarationOf(service), handlerDeclarationOf(service, handler));
  if (flow === undefined || handler.metadata?.[FAILURE_OF_METADATA] === undefined) return flow;
  // Each failed job needs its own `onFailure`, which has another input, and the job has paid.
  return { ...flowForCallWithoutInput(flow), cost: [], used: undefined };
}

/** Returns the flow control declarations of the service, followed by those of each handler. */
export function flowDeclarationsOf(service: StoredService): readonly FlowDeclaration[] {
  return [
    serviceDeclarationOf(service),
    ...service.handlers.map((handler) => handlerDeclarationOf(service, handler)),
  ];
}

/**
 * Returns the service's own declaration. An operator's value overrides the metadata, and an empty
 * value removes the setting.
 */
function serviceDeclarationOf({ name, metadata, options }: StoredService): FlowDeclaration {
  const texts = declaredTexts(metadata, options);
  for (const field of FLOW_METADATA) {
    if (options[field] !== undefined) texts[field] = options[field] || undefined;
  }
  return { name, texts };
}

/**
 * If an operator sets a policy for combining calls (debounce, batch or singleton), it replaces all
 * such policies in the metadata.
 */
function declaredTexts(metadata: StoredHandler["metadata"], options: StoredService["options"]) {
  const texts = { ...flowMetadataTextsOf(metadata) };
  if (GROUP_POLICY_FIELDS.some((field) => options[field])) {
    for (const field of GROUP_POLICY_FIELDS) texts[field] = undefined;
  }
  return texts;
}

/**
 * Returns a handler's flow-control metadata, without the fields that an operator has overridden on
 * its service. An override of concurrency or rate removes the handler's own value only if the
 * override is empty.
 */
function handlerDeclarationOf(
  { options }: StoredService,
  { name, metadata, type }: StoredHandler,
): FlowDeclaration {
  const isReplaced = (field: FlowMetadataName) =>
    field === "concurrency" || field === "rate"
      ? options[field] === ""
      : options[field] !== undefined;
  const texts = declaredTexts(metadata, options);
  for (const field of FLOW_METADATA) if (isReplaced(field)) texts[field] = undefined;
  const isUncombined = GROUP_POLICY_FIELDS.some((field) => options[field] === "");
  return { name, texts, isWorkflowRun: type === "workflow", isUncombined };
}

/**
 * Returns the rules that `stet.concurrency` and `stet.rate` imply. The pattern is `Service` for a
 * service's metadata, and `Service/handler` for a handler's. A handler's calls count against both.
 */
export function impliedRules(services: readonly StoredService[]): LimitRule[] {
  return services.flatMap((service) => {
    const general = serviceDeclarationOf(service);
    const own = service.handlers.map((handler) => handlerDeclarationOf(service, handler));
    return [general, ...own].flatMap((declaration) => {
      const short = readConcurrencyAndRates(declaration);
      if (short === undefined) return [];
      const names = declaration === general ? [service.name] : [service.name, declaration.name];
      const pattern = names.map(nameToLimitComponent).join("/");
      const { concurrency = UNLIMITED_CONCURRENCY, rates = [] } = short;
      return { kind: "limit", pattern, concurrency, flow: readFlowSettings({ rates }) };
    });
  });
}

/** Returns a rule for each app, and one that keeps rules for all scopes off its handlers. */
export function appRules(bounds: ReadonlyMap<string, AppBound>): LimitRule[] {
  const flow = readFlowSettings({});
  return [...new Set(bounds.values())].flatMap(({ pattern, concurrency }): LimitRule[] => [
    { kind: "limit", pattern, concurrency, flow },
    { kind: "limit", pattern: `${pattern}/*`, concurrency: UNLIMITED_CONCURRENCY, flow },
  ]);
}

/**
 * Returns the handlers whose limit reads nothing from the call, such as a limit that
 * `stet.concurrency` implies. A handler without a limit gets a level of its app's bound, so the
 * handlers of an app take turns.
 */
export function constantHandlerLimits(
  services: readonly StoredService[],
  bounds: ReadonlyMap<string, AppBound>,
): HandlerLimit[] {
  return services.flatMap((service) =>
    service.handlers.flatMap((handler) => {
      const limit = handlerFlowOf(service, handler)?.limit ?? appLimitOf(service, handler, bounds);
      if (limit === undefined || limit.flat().some((part) => typeof part !== "string")) return [];
      const path = limit.map((parts) => parts.join("")).join("/");
      return { service: service.name, handler: handler.name, path };
    }),
  );
}

function appLimitOf(
  { name, type }: StoredService,
  handler: StoredHandler,
  bounds: ReadonlyMap<string, AppBound>,
): HandlerFlow["limit"] {
  const bound = bounds.get(name);
  const target = { serviceType: type, handlerType: handler.type };
  const isOnFailure = () => handler.metadata?.[FAILURE_OF_METADATA] !== undefined;
  if (bound === undefined || !countsForApp(target, isOnFailure)) return;
  return [[bound.pattern], [nameToLimitComponent(`${name}.${handler.name}`)]];
}

/**
 * Returns a sentence for each invalid flow-control, expiry, index or scope setting of a service,
 * which says where it is declared and what is wrong.
 */
export function findServiceMetadataProblems(service: StoredService): readonly string[] {
  const general = serviceDeclarationOf(service);
  const own = service.handlers.map((handler) => handlerDeclarationOf(service, handler));
  const found = new Set([...objectSettingsOf(service).problems, ...findScopeProblems(service)]);
  for (const handler of [{ name: "", texts: {} }, ...own]) {
    compileFlow(general, handler, (declaration, field, problem) => {
      const where =
        declaration === general
          ? `service ${service.name}`
          : `handler ${service.name}/${declaration.name}`;
      found.add(`stet.${field} of the ${where} is wrong: ${problem}`);
    });
  }
  return [...found, ...findDeclaredRuleProblems(service), ...findAppBoundProblems(service)];
}

/**
 * Refuses flow-control, expiry, index and scope metadata during a cluster upgrade, since nodes of
 * earlier versions would not enforce it.
 *
 * @throws ServerError `UPGRADE_UNFINISHED` if a service uses such metadata
 */
export function refuseFlowDuringUpgrade(services: readonly StoredService[]): void {
  for (const service of services) {
    const declared = [service, ...service.handlers].map(({ metadata }) =>
      flowMetadataTextsOf(metadata),
    );
    const names = [...Object.values(OBJECT_METADATA), SCOPE_METADATA];
    const ofService = names.find((name) => service.metadata?.[name]);
    const [field = ofService?.replace("stet.", "")] = declared.flatMap(Object.keys);
    if (field !== undefined) throw metadataNeedsUpgradeError(service.name, field);
  }
}

export function metadataNeedsUpgradeError(service: string, field: string): ServerError {
  const text = `The service ${service} can use stet.${field} after "stet cluster finish-upgrade"`;
  return new ServerError("UPGRADE_UNFINISHED", text);
}
