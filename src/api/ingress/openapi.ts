/** Describes what a service offers at the ingress, as OpenAPI 3.1. */

import type { HandlerType, ServiceType } from "#core/model/index";
import { budgetOpenApiPaths } from "./openapi-budgets.ts";
import {
  OPENAPI_PARAMETERS,
  OPENAPI_RESPONSES,
  OPENAPI_SCHEMAS,
  OPENAPI_TAGS,
  openApiComponentRef,
} from "./openapi-components.ts";
import { OPENAPI_INVOCATION_PATHS } from "./openapi-invocations.ts";
import { objectListOpenApiPaths } from "./openapi-lists.ts";

type JsonObject = Readonly<Record<string, unknown>>;

/** Payload of a handler, as its manifest describes it. */
export interface OpenApiPayload {
  readonly contentType?: string | undefined;
  readonly required?: boolean | undefined;
  readonly jsonSchema?: unknown;
}

/** A handler, as its manifest describes it. */
export interface OpenApiHandler {
  readonly name: string;
  readonly type: HandlerType;
  readonly documentation?: string | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly input?: OpenApiPayload | undefined;
  readonly output?: OpenApiPayload | undefined;
  readonly options: { readonly public?: boolean | undefined };
}

/** A revision of a service. The registry's stored services satisfy this type. */
export interface OpenApiService {
  readonly name: string;
  readonly type: ServiceType;
  readonly revision: number;
  readonly documentation?: string | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly options: { readonly public?: boolean | undefined };
  readonly handlers: readonly OpenApiHandler[];
}

export interface OpenApiOptions {
  /** Advertised address of the ingress. */
  readonly ingressUrl: string;
  /** Names of the fields in the service's index. */
  readonly indexFields?: readonly string[];
  /** Names of the service's limits that have a level for each scope. */
  readonly scopedLimits?: readonly string[];
}

/** Builds the OpenAPI document of a service; plain data, ready to be printed as JSON. */
export function openApiOf(service: OpenApiService, options: OpenApiOptions): JsonObject {
  const { ingressUrl, indexFields = [], scopedLimits = [] } = options;
  const handlers = service.handlers.filter((handler) => isListed(service, handler));
  const calls = Object.assign({}, ...handlers.map((handler) => pathsOf(service, handler)));
  const schemas = Object.assign({ ...OPENAPI_SCHEMAS }, ...handlers.map(schemasOf));
  return {
    openapi: "3.1.0",
    info: {
      title: service.name,
      ...(service.documentation === undefined ? {} : { description: service.documentation }),
      version: `${service.revision}`,
      ...extensionsOf(service.metadata),
    },
    servers: [{ url: ingressUrl, description: "Ingress URL" }],
    tags: OPENAPI_TAGS,
    paths: {
      ...calls,
      ...objectListOpenApiPaths(service.name, indexFields),
      ...budgetOpenApiPaths(scopedLimits, {
        scope: openApiComponentRef("parameters", "scope"),
        error: openApiComponentRef("responses", "GenericError"),
      }),
      ...OPENAPI_INVOCATION_PATHS,
    },
    components: { parameters: OPENAPI_PARAMETERS, responses: OPENAPI_RESPONSES, schemas },
  };
}

/**
 * True if a handler appears in the OpenAPI document. Private handlers of a public service are left
 * out, but a private service lists all its handlers.
 */
function isListed(service: OpenApiService, handler: OpenApiHandler): boolean {
  return handler.options.public !== false || service.options.public === false;
}

function extensionsOf(metadata: Readonly<Record<string, string>> | undefined): JsonObject {
  const isEmpty = metadata === undefined || Object.keys(metadata).length === 0;
  return isEmpty ? {} : { "x-restate-extensions": metadata };
}

function pathsOf(service: OpenApiService, handler: OpenApiHandler): JsonObject {
  const key = service.type === "service" ? "" : "/{key}";
  const target = `${service.name}${key}/${handler.name}`;
  return {
    [`/restate/call/${target}`]: { post: callOperation(service, handler, PLAIN) },
    [`/restate/scope/{scope}/call/${target}`]: { post: callOperation(service, handler, SCOPED) },
    [`/restate/send/${target}`]: { post: sendOperation(service, handler, PLAIN) },
    [`/restate/scope/{scope}/send/${target}`]: { post: sendOperation(service, handler, SCOPED) },
  };
}

/**
 * The parts of an OpenAPI operation that differ between its variant with a scope in the path and
 * its variant without.
 */
interface Form {
  readonly idSuffix: string;
  readonly summarySuffix: string;
  readonly pathParameters: readonly JsonObject[];
  readonly headerParameters: readonly JsonObject[];
}

const PLAIN: Form = { idSuffix: "", summarySuffix: "", pathParameters: [], headerParameters: [] };
const SCOPED: Form = {
  idSuffix: "Scoped",
  summarySuffix: " (with scope)",
  pathParameters: [openApiComponentRef("parameters", "scope")],
  headerParameters: [openApiComponentRef("parameters", "limitKeyHeader")],
};

function callOperation(service: OpenApiService, handler: OpenApiHandler, form: Form): JsonObject {
  return {
    operationId: `${handler.name}${form.idSuffix}`,
    summary: `${handler.name}${form.summarySuffix}`,
    description:
      handler.documentation ?? `Call ${service.name} handler ${handler.name} and wait for response`,
    parameters: requestParameters(service, form),
    ...requestBodyOf(handler),
    responses: {
      "200": resultOf(handler),
      default: openApiComponentRef("responses", "GenericError"),
    },
    ...extensionsOf(handler.metadata),
  };
}

function sendOperation(service: OpenApiService, handler: OpenApiHandler, form: Form): JsonObject {
  const accepted = openApiComponentRef("responses", "Send");
  return {
    operationId: `${handler.name}Send${form.idSuffix}`,
    summary: `${handler.name}${form.summarySuffix}`,
    description: handler.documentation ?? `Send request to ${service.name} handler ${handler.name}`,
    tags: ["Send to handler"],
    parameters: [...requestParameters(service, form), openApiComponentRef("parameters", "delay")],
    ...requestBodyOf(handler),
    responses: {
      "200": accepted,
      "202": accepted,
      default: openApiComponentRef("responses", "GenericError"),
    },
    ...extensionsOf(handler.metadata),
  };
}

function requestParameters(service: OpenApiService, form: Form): readonly JsonObject[] {
  const key = service.type === "service" ? [] : [openApiComponentRef("parameters", "key")];
  const idempotencyKey =
    service.type === "workflow" ? [] : [openApiComponentRef("parameters", "idempotencyKeyHeader")];
  return [...form.pathParameters, ...key, ...idempotencyKey, ...form.headerParameters];
}

function requestBodyOf({ name, input }: OpenApiHandler): JsonObject {
  if (input === undefined) return { requestBody: { required: false, content: { "*/*": {} } } };
  const content = contentOf(input, requestSchemaName(name));
  if (content === undefined) return {};
  return { requestBody: { required: input.required ?? false, content } };
}

function resultOf({ name, output }: OpenApiHandler): JsonObject {
  if (output === undefined) return { description: "", content: { "application/json": {} } };
  const content = contentOf(output, responseSchemaName(name));
  return content === undefined ? { description: "Empty" } : { description: "", content };
}

function contentOf(payload: OpenApiPayload, schemaName: string): JsonObject | undefined {
  if (payload.contentType === undefined) return undefined;
  const hasSchema = payload.jsonSchema !== undefined;
  return {
    [payload.contentType]: hasSchema ? { schema: openApiComponentRef("schemas", schemaName) } : {},
  };
}

function schemasOf({ name, input, output }: OpenApiHandler): JsonObject {
  return {
    ...schemaOf(input, requestSchemaName(name)),
    ...schemaOf(output, responseSchemaName(name)),
  };
}

function schemaOf(payload: OpenApiPayload | undefined, name: string): JsonObject {
  if (payload?.contentType === undefined || payload.jsonSchema === undefined) return {};
  const { jsonSchema } = payload;
  if (jsonSchema === true) return { [name]: {} };
  return { [name]: rebaseReferences(jsonSchema, `#/components/schemas/${name}`) };
}

/**
 * Rewrites the `$ref`s in a JSON schema. They are relative to the schema's root, which is not the
 * root of the OpenAPI document.
 */
function rebaseReferences(schema: unknown, root: string): unknown {
  if (Array.isArray(schema)) return schema.map((item) => rebaseReferences(item, root));
  if (schema === null || typeof schema !== "object") return schema;
  const entries = Object.entries(schema).map(([name, value]) => {
    const isReference = name === "$ref" && typeof value === "string" && value.startsWith("#");
    return [name, isReference ? root + value.slice(1) : rebaseReferences(value, root)] as const;
  });
  return Object.fromEntries(entries);
}

function requestSchemaName(handler: string): string {
  return `${handler}Request`;
}

function responseSchemaName(handler: string): string {
  return `${handler}Response`;
}
