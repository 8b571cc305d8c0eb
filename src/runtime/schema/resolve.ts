import {
  buildServiceOptions,
  type ManifestInput,
  type ManifestOptions,
  type ManifestOutput,
  type PartialServiceOptions,
  type ServiceOptions,
} from "#core/model/index";
import { FAILURE_OF_METADATA } from "#core/model/job-failure";
import { ORDER_METADATA } from "#core/model/library-order";
import { capSettingAtMaximum, type SchemaDefaults } from "./defaults.ts";
import type { StoredDeployment, StoredHandler, StoredService } from "./schema-document.ts";
import { declaredScopeRule, isDeclaredShared } from "./scope-rule.ts";
import { handlerFlowOf } from "./service-flow.ts";
import type {
  HandlerOptions,
  InputRule,
  OutputRule,
  ResolvedHandler,
  RetryPolicy,
} from "./types.ts";

export interface DeployedHandler {
  readonly deployment: StoredDeployment;
  readonly service: StoredService;
  readonly handler: StoredHandler;
}

/** Each invocation stores its order. A library refuses one that was cut, since it knows none. */
const ORDER_LENGTH_MAX = 16;

/** Applies the options of the service and the defaults of the server to a handler. */
export function resolveHandler(
  deployed: DeployedHandler,
  defaults: SchemaDefaults,
): ResolvedHandler {
  const { deployment, service, handler } = deployed;
  return {
    service: service.name,
    serviceType: service.type,
    handler: handler.name,
    handlerType: handler.type,
    deploymentId: deployment.id,
    revision: service.revision,
    options: resolveOptions(deployed, defaults),
    inputRules: inputRulesOf(handler.input),
    output: outputRuleOf(handler.output),
    flow: handlerFlowOf(service, handler),
    scopeRule: declaredScopeRule(service),
    isShared: isDeclaredShared(service) || undefined,
    failureOf: handler.metadata?.[FAILURE_OF_METADATA],
    libraryOrder: handler.metadata?.[ORDER_METADATA]?.slice(0, ORDER_LENGTH_MAX) || undefined,
  };
}

/** Applies the defaults of the server to the options of a service, for display. */
export function resolveServiceOptions(
  deployment: StoredDeployment,
  service: StoredService,
  defaults: SchemaDefaults,
): HandlerOptions {
  const run = service.handlers.findLast(
    (handler) => handler.options.workflowCompletionRetentionMs !== undefined,
  );
  const workflowCompletionRetentionMs =
    run?.options.workflowCompletionRetentionMs ?? service.options.workflowCompletionRetentionMs;
  return merge([{ ...service.options, workflowCompletionRetentionMs }], {
    defaults,
    isRequestResponse: deployment.protocolMode === "request-response",
  });
}

function resolveOptions(deployed: DeployedHandler, defaults: SchemaDefaults): HandlerOptions {
  return merge([deployed.handler.options, deployed.service.options], {
    defaults,
    isRequestResponse: deployed.deployment.protocolMode === "request-response",
  });
}

interface MergeOptions {
  readonly defaults: SchemaDefaults;
  readonly isRequestResponse: boolean;
}

/** Merges layers of options, the most specific first. */
function merge(layers: readonly ManifestOptions[], options: MergeOptions): HandlerOptions {
  const { defaults, isRequestResponse } = options;
  const fallbacks: PartialServiceOptions = defaults;
  function first<K extends keyof ManifestOptions>(name: K): ManifestOptions[K] {
    return layers.find((layer) => layer[name] !== undefined)?.[name];
  }
  return {
    ...(buildServiceOptions(({ key }) => {
      return capSettingAtMaximum(first(key) ?? fallbacks[key], key, defaults.maxima);
    }) as ServiceOptions),
    // A private service hides all its handlers; a public one may hide some.
    public: layers.every((layer) => layer.public !== false),
    preloadedStateKeys: preloadedKeysOf(layers),
    // With a request-response transport, a handler never waits on an open connection, so the
    // inactivity timeout is 0.
    ...(isRequestResponse
      ? { inactivityTimeoutMs: 0, ownInactivityTimeoutMs: first("inactivityTimeoutMs") }
      : {}),
    retryPolicy: mergeRetryPolicy(layers, defaults),
  };
}

function preloadedKeysOf(layers: readonly ManifestOptions[]): readonly string[] | undefined {
  const preload = layers.map(statePreloadOf).find((own) => own !== undefined);
  return preload === "all" ? undefined : preload;
}

/**
 * Returns the state keys that a service or handler wants in the Start message, or undefined if it
 * does not specify any preference.
 */
export function statePreloadOf({
  lazyState,
  preloadedStateKeys = [],
}: ManifestOptions): "all" | readonly string[] | undefined {
  if (lazyState === false) return "all";
  return lazyState === true || preloadedStateKeys.length > 0 ? preloadedStateKeys : undefined;
}

function mergeRetryPolicy(
  layers: readonly ManifestOptions[],
  defaults: SchemaDefaults,
): RetryPolicy {
  const policy = { ...defaults.retryPolicy };
  for (const layer of layers.toReversed()) {
    const own = layer.retryPolicy;
    if (own === undefined) continue;
    policy.initialIntervalMs = own.initialIntervalMs ?? policy.initialIntervalMs;
    policy.factor = own.factor ?? policy.factor;
    policy.maxIntervalMs = own.maxIntervalMs ?? policy.maxIntervalMs;
    policy.maxAttempts = own.maxAttempts ?? policy.maxAttempts;
    policy.onMaxAttempts = own.onMaxAttempts ?? policy.onMaxAttempts;
  }
  const max = defaults.maxima.retryMaxAttempts;
  if (max !== undefined) policy.maxAttempts = Math.min(policy.maxAttempts ?? max, max);
  return policy;
}

/**
 * The rules for a handler without a declared input: it accepts an empty request, or any body with a
 * content type.
 */
const ANYTHING: readonly InputRule[] = [
  { kind: "nothing" },
  { kind: "content-type", contentType: "*/*", bodyRequired: false },
];

/** Rules by which the ingress accepts a request; an empty list accepts nothing. */
export function inputRulesOf(input: ManifestInput | undefined): readonly InputRule[] {
  if (input === undefined) return ANYTHING;
  const rules: InputRule[] = input.required === true ? [] : [{ kind: "nothing" }];
  if (input.contentType !== undefined) {
    const bodyRequired = input.jsonSchema !== undefined;
    rules.push({ kind: "content-type", contentType: input.contentType, bodyRequired });
  }
  return rules;
}

export function outputRuleOf(output: ManifestOutput | undefined): OutputRule {
  if (output === undefined)
    return { contentType: "application/json", setContentTypeIfEmpty: false };
  return {
    contentType: output.contentType,
    setContentTypeIfEmpty: output.setContentTypeIfEmpty ?? false,
  };
}
