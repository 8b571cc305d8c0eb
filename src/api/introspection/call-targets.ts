import type { HandlerType, ServiceType } from "#core/model/index";
import type { SchemaSnapshot } from "#runtime/schema/index";

/**
 * The registry's metadata about the services that journal entries call, as plain data by service
 * name.
 */
export type CallTargets = Readonly<Record<string, CallTarget>>;

/** A service that may be called. */
export interface CallTarget {
  readonly type: ServiceType;
  readonly handlers: Readonly<Record<string, TargetHandlerInfo>>;
}

/** A handler that may be called; retentions in milliseconds. */
export interface TargetHandlerInfo {
  readonly type: HandlerType;
  readonly journalMs: number;
  readonly idempotencyMs: number;
  readonly workflowMs: number;
}

/**
 * Collects the service types, handler types and retentions from the latest revision of every
 * service.
 */
export function callTargetsOf(snapshot: SchemaSnapshot): CallTargets {
  const targets: Record<string, CallTarget> = {};
  for (const service of snapshot.callableServices()) {
    const handlers: Record<string, TargetHandlerInfo> = {};
    for (const { name } of service.handlers) {
      const resolved = snapshot.resolveHandler(service.name, name);
      if (resolved === undefined) continue;
      handlers[name] = {
        type: resolved.handlerType,
        journalMs: resolved.options.journalRetentionMs,
        idempotencyMs: resolved.options.idempotencyRetentionMs,
        workflowMs: resolved.options.workflowCompletionRetentionMs,
      };
    }
    targets[service.name] = { type: service.type, handlers };
  }
  return targets;
}
