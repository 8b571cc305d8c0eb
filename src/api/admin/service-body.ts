import { formatDuration } from "#base/duration";
import type { HandlerReply, ServiceReply } from "#core/api-types/registry";
import {
  buildServiceOptions,
  type ManifestInput,
  type ManifestOptions,
  type ManifestOutput,
  type ManifestRetryPolicy,
  type PartialServiceOptions,
  SERVICE_SETTINGS,
  type SettingValue,
} from "#core/model/index";
import {
  capSettingAtMaximum,
  resolveServiceOptions,
  type SchemaMaxima,
  type SchemaSnapshot,
  type ServiceMetadataReports,
  type ServiceRevision,
  type StoredHandler,
  statePreloadOf,
} from "#runtime/schema/index";

const SERVICE_TYPES = {
  service: "Service",
  "virtual-object": "VirtualObject",
  workflow: "Workflow",
} as const;
const HANDLER_TYPES = { exclusive: "Exclusive", shared: "Shared", workflow: "Workflow" } as const;
const ON_MAX_ATTEMPTS = { pause: "Pause", kill: "Kill" } as const;

/** Builds the response body for a service revision, with its effective options. */
export function serviceReplyOf(
  revision: ServiceRevision,
  snapshot: SchemaSnapshot,
  reports: ServiceMetadataReports,
): ServiceReply {
  const { service, deployment } = revision;
  const options = resolveServiceOptions(deployment, service, snapshot.defaults);
  const { retryPolicy } = options;
  return {
    name: service.name,
    ty: SERVICE_TYPES[service.type],
    handlers: service.handlers.map((handler) => handlerReplyOf(revision, handler, snapshot)),
    documentation: service.documentation,
    metadata: unlessEmpty(service.metadata),
    deployment_id: deployment.id,
    revision: service.revision,
    ...settingsBody(({ key, isForWorkflows }) =>
      isForWorkflows && service.type !== "workflow" ? undefined : options[key],
    ),
    public: options.public,
    enable_lazy_state: service.options.lazyState ?? false,
    state_preload_policy: preloadBody(statePreloadOf(service.options) ?? "all"),
    retry_policy: {
      initial_interval: formatDuration(retryPolicy.initialIntervalMs),
      exponentiation_factor: retryPolicy.factor,
      max_attempts: retryPolicy.maxAttempts ?? null,
      max_interval: formatDuration(retryPolicy.maxIntervalMs),
      on_max_attempts: ON_MAX_ATTEMPTS[retryPolicy.onMaxAttempts],
    },
    info: infoOf(wantedOptions(revision, snapshot.defaults), revision, {
      maxima: snapshot.defaults.maxima,
      subject: "service",
    }),
    ...reports.of(revision),
  };
}

/**
 * Builds the response body for a handler, with only the options that are set on the handler itself.
 */
export function handlerReplyOf(
  revision: ServiceRevision,
  handler: StoredHandler,
  snapshot: SchemaSnapshot,
): HandlerReply {
  const { service, deployment } = revision;
  const { options } = handler;
  const { maxima } = snapshot.defaults;
  const isRequestResponse = deployment.protocolMode === "request-response";
  return {
    name: handler.name,
    ty: service.type === "service" ? undefined : HANDLER_TYPES[handler.type],
    documentation: handler.documentation,
    metadata: unlessEmpty(handler.metadata),
    ...settingsBody(({ key, isForWorkflows }) => {
      const isUnused = key === "inactivityTimeoutMs" && isRequestResponse;
      return isUnused || isForWorkflows
        ? undefined
        : capSettingAtMaximum(options[key], key, maxima);
    }),
    enable_lazy_state: options.lazyState,
    state_preload_policy: preloadBody(statePreloadOf(options)),
    public: service.options.public !== false && options.public !== false,
    input_description: describeInput(handler.input),
    output_description: describeOutput(handler.output),
    input_json_schema: schemaOf(handler.input),
    output_json_schema: schemaOf(handler.output),
    retry_policy: retryBody(options.retryPolicy),
    // Leave out the note that the workflow completion retention was capped. As in Restate, it is
    // reported on the service, not the handler.
    info: infoOf({ ...options, workflowCompletionRetentionMs: undefined }, revision, {
      maxima,
      subject: "handler",
    }),
  };
}

function preloadBody(preload: ReturnType<typeof statePreloadOf>): unknown {
  if (preload === undefined) return undefined;
  return preload === "all" ? "All" : { Partial: preload };
}

/** Returns a payload's JSON schema. A payload without a content type has no meaningful schema. */
function schemaOf(payload: ManifestInput | ManifestOutput | undefined): unknown {
  return payload?.contentType === undefined ? undefined : payload.jsonSchema;
}

function retryBody(policy: ManifestRetryPolicy | undefined): Readonly<Record<string, unknown>> {
  return {
    initial_interval: durationOrAbsent(policy?.initialIntervalMs),
    exponentiation_factor: policy?.factor,
    max_attempts: policy?.maxAttempts ?? null,
    max_interval: durationOrAbsent(policy?.maxIntervalMs),
    on_max_attempts:
      policy?.onMaxAttempts === undefined ? undefined : ON_MAX_ATTEMPTS[policy.onMaxAttempts],
  };
}

/** Returns notes for operators about options that do not take effect as configured. */
function infoOf(
  options: ManifestOptions,
  { deployment }: ServiceRevision,
  { maxima, subject }: { readonly maxima: SchemaMaxima; readonly subject: string },
): readonly unknown[] | undefined {
  const info: unknown[] = [];
  const { inactivityTimeoutMs } = options;
  if (inactivityTimeoutMs !== undefined && deployment.protocolMode === "request-response") {
    const printed = formatDuration(inactivityTimeoutMs);
    info.push({
      code: "RT0021",
      message:
        `The configured inactivity_timeout ${printed} will not be applied because the ${subject} ` +
        "is exposed in Request/Response mode.",
    });
  }
  for (const { key, name } of SERVICE_SETTINGS) {
    if (capSettingAtMaximum(options[key], key, maxima) === options[key]) continue;
    info.push({
      code: "RT0022",
      message: `The configured ${name} is clamped to the maximum server limit.`,
    });
  }
  return info.length === 0 ? undefined : info;
}

/** Returns a service's options before they are clamped to the server's maxima. */
function wantedOptions(
  { service }: ServiceRevision,
  defaults: PartialServiceOptions,
): ManifestOptions {
  const { options, handlers, type } = service;
  const run = handlers.findLast(
    (handler) => handler.options.workflowCompletionRetentionMs !== undefined,
  );
  return buildServiceOptions(({ key, hasMaximum, isForWorkflows }) => {
    if (isForWorkflows && type !== "workflow") return undefined;
    const own = (isForWorkflows ? run?.options[key] : undefined) ?? options[key];
    return own ?? (hasMaximum ? defaults[key] : undefined);
  });
}

function settingsBody(
  valueFor: (setting: (typeof SERVICE_SETTINGS)[number]) => SettingValue | undefined,
): Readonly<Record<string, unknown>> {
  const body = SERVICE_SETTINGS.map((setting) => {
    const value = valueFor(setting);
    return [setting.name, value === undefined ? undefined : toSettingJson(setting, value)];
  });
  return Object.fromEntries(body);
}

/** Converts a setting's value to its form in the API. */
export function toSettingJson(
  { type }: Pick<(typeof SERVICE_SETTINGS)[number], "type">,
  value: SettingValue,
): SettingValue {
  return type === "duration" ? formatDuration(Number(value)) : value;
}

function durationOrAbsent(durationMs: number | undefined): string | undefined {
  return durationMs === undefined ? undefined : formatDuration(durationMs);
}

function unlessEmpty<T extends object>(map: T | undefined): T | undefined {
  return map === undefined || Object.keys(map).length === 0 ? undefined : map;
}

function describeInput(input: ManifestInput | undefined): string {
  if (input === undefined) return "*/*";
  if (input.contentType === undefined) {
    return input.required === true ? "<invalid rules>" : "none";
  }
  return describeSchema(input.jsonSchema) ?? input.contentType;
}

function describeOutput(output: ManifestOutput | undefined): string {
  if (output === undefined) return "application/json";
  if (output.contentType === undefined) return "none";
  const described = describeSchema(output.jsonSchema);
  if (described !== undefined) return described;
  return output.setContentTypeIfEmpty === true
    ? `optional ${output.contentType}`
    : output.contentType;
}

function describeSchema(schema: unknown): string | undefined {
  if (typeof schema !== "object" || schema === null) return undefined;
  const { title, type } = schema as { readonly title?: unknown; readonly type?: unknown };
  if (typeof title === "string") return `JSON '${title}'`;
  return typeof type === "string" ? `JSON ${type}` : undefined;
}
