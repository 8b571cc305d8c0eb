export type ServiceType = "service" | "virtual-object" | "workflow";

/**
 * Kind of a handler. Handlers of plain services are `shared`; a workflow has `workflow` (the run
 * handler) and `shared`; a virtual object has `exclusive` and `shared`.
 */
export type HandlerType = "exclusive" | "shared" | "workflow";

/** The handler that an invocation runs, with its key and scope. */
export interface InvocationTarget {
  readonly serviceType: ServiceType;
  readonly handlerType: HandlerType;
  readonly service: string;
  readonly handler: string;
  /** Object or workflow key; undefined for plain services. May be the empty string. */
  readonly key: string | undefined;
  /**
   * The scope, usually a tenant. Limits apply per scope, and each scope has its own state, locks,
   * workflow keys and idempotency keys.
   */
  readonly scope: string | undefined;
}

/** True if at most one invocation of the target's key may run at a time. */
export function isExclusive(target: InvocationTarget): boolean {
  return target.handlerType === "exclusive";
}

/** True if the target is the run handler of a workflow. */
export function isWorkflowRun(target: InvocationTarget): boolean {
  return target.handlerType === "workflow";
}

/** `Service/handler` or `Service/key/handler`, as the introspection tables print it. */
export function formatTarget(target: InvocationTarget): string {
  return target.key === undefined
    ? `${target.service}/${target.handler}`
    : `${target.service}/${target.key}/${target.handler}`;
}

/**
 * Identity of a keyed service instance, usable as a map key. The parts cannot contain the
 * separator: scopes and service names are restricted to `[a-zA-Z0-9_.-]`, and the key comes last.
 */
export function serviceInstanceKeyOf(
  target: Pick<InvocationTarget, "scope" | "service" | "key">,
): string {
  if (target !== lastTarget) {
    lastTarget = target;
    lastInstance = `${target.scope ?? ""}/${target.service}/${target.key ?? ""}`;
  }
  return lastInstance;
}

/**
 * Caches the last result of `serviceInstanceKeyOf`. Applying a record looks up one instance several
 * times, and V8 would hash each new string again.
 */
let lastTarget: object | undefined;
let lastInstance = "";

/** Scope, service and key of an instance, as `serviceInstanceKeyOf` joined them. */
export function splitServiceInstanceKey(instance: string): {
  readonly scope: string | undefined;
  readonly service: string;
  readonly key: string;
} {
  const first = instance.indexOf("/");
  const second = instance.indexOf("/", first + 1);
  const scope = instance.slice(0, first);
  return {
    scope: scope === "" ? undefined : scope,
    service: instance.slice(first + 1, second),
    key: instance.slice(second + 1),
  };
}
