import type { DeploymentId, InvocationTarget, Retention, ServiceType } from "#core/model/index";
import type { ResolvedHandler, SchemaView } from "#runtime/schema/index";
import type { HandlerFlowContext, TemplateFailureReporter } from "./call-flow.ts";
import { retentionOf } from "./retention.ts";

/** Oldest protocol version that the invoker still speaks; deployments below it are deprecated. */
const PROTOCOL_VERSION_MIN = 5;
/** Characters that a header value may consist of. */
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
const DEFAULT_CONTENT_TYPE = "application/json";

/** A handler, with everything that the ingress derives from its registration. */
export interface HandlerEntry extends HandlerFlowContext {
  readonly resolved: ResolvedHandler;
  /**
   * The target without key and scope. All unscoped calls to an unkeyed service share this object.
   */
  readonly plainTarget: InvocationTarget;
  readonly retention: Retention;
  readonly retentionWithKey: Retention;
  /** Content type of results. If undefined, responses have none. */
  readonly contentType: string | undefined;
  /** The handler's deployment if its protocol version is no longer supported, else undefined. */
  readonly deprecatedDeployment: DeploymentId | undefined;
}

/** A registered service, and those of its handlers that were looked up so far. */
export interface ServiceEntry {
  readonly name: string;
  readonly type: ServiceType;
  readonly handlers: Map<string, HandlerEntry>;
}

/**
 * Caches lookups of services and handlers until the registry changes. The cache cannot outgrow the
 * registry, since it stores only services and handlers that exist.
 */
export class HandlerCache {
  readonly #schema: () => SchemaView;
  #view: SchemaView | undefined;
  #version = -1;
  #services = new Map<string, ServiceEntry>();

  constructor(schema: () => SchemaView) {
    this.#schema = schema;
  }

  /** The latest revision of a service; undefined if it is unknown. */
  service(name: string): ServiceEntry | undefined {
    const view = this.#refresh();
    const known = this.#services.get(name);
    if (known !== undefined) return known;
    const type = view.serviceType(name);
    if (type === undefined) return undefined;
    const entry: ServiceEntry = { name, type, handlers: new Map() };
    this.#services.set(name, entry);
    return entry;
  }

  /** A handler on the latest revision of its service; undefined if it is unknown. */
  handler(service: ServiceEntry, name: string): HandlerEntry | undefined {
    const known = service.handlers.get(name);
    if (known !== undefined) return known;
    const view = this.#refresh();
    const resolved = view.resolveHandler(service.name, name);
    if (resolved === undefined) return undefined;
    const entry = entryOf(resolved, view);
    service.handlers.set(name, entry);
    return entry;
  }

  serviceNames(): readonly string[] {
    return this.#schema().serviceNames();
  }

  /** Returns the handler names of the latest revision of a service. */
  handlerNames(service: string): readonly string[] {
    return this.#schema().handlerNames(service);
  }

  #refresh(): SchemaView {
    const view = this.#schema();
    if (view === this.#view && view.version === this.#version) return view;
    this.#view = view;
    this.#version = view.version;
    this.#services = new Map();
    return view;
  }
}

/** Looks a handler up without a cache; undefined if it is unknown. */
export function findHandler(
  view: SchemaView,
  { service, handler }: Pick<InvocationTarget, "service" | "handler">,
): HandlerEntry | undefined {
  const resolved = view.resolveHandler(service, handler);
  return resolved && entryOf(resolved, view);
}

export function templateFailureReporter(
  view: SchemaView,
  { service, handler }: ResolvedHandler,
): TemplateFailureReporter {
  return (name, detail) =>
    view.onUnreadable?.({ service, handler, metadata: `stet.${name}`, detail });
}

function entryOf(resolved: ResolvedHandler, view: SchemaView): HandlerEntry {
  const { handlerType, options, output } = resolved;
  const deployment = view.deployment(resolved.deploymentId);
  const deprecated =
    deployment !== undefined && deployment.maxProtocolVersion < PROTOCOL_VERSION_MIN;
  return {
    resolved,
    flow: resolved.flow,
    allowsFlow: view.allowsFlow ?? (() => true),
    allowsWaits: view.allowsWaits ?? (() => true),
    allowsTenants: view.allowsTenants ?? (() => true),
    limitNames: view.limitNames?.(),
    reportUnreadable: templateFailureReporter(view, resolved),
    plainTarget: {
      serviceType: resolved.serviceType,
      handlerType,
      service: resolved.service,
      handler: resolved.handler,
      key: undefined,
      scope: undefined,
    },
    retention: retentionOf({ handlerType, options, hasIdempotencyKey: false }),
    retentionWithKey: retentionOf({ handlerType, options, hasIdempotencyKey: true }),
    contentType: safeContentType(output.contentType),
    deprecatedDeployment: deprecated ? resolved.deploymentId : undefined,
  };
}

/**
 * Replaces a content type from a deployment's manifest with the default if it is no valid header
 * value, to prevent header injection.
 */
function safeContentType(contentType: string | undefined): string | undefined {
  if (contentType === undefined || HEADER_VALUE.test(contentType)) return contentType;
  return DEFAULT_CONTENT_TYPE;
}
