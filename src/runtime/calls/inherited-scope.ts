/**
 * The scope that a handler's command gets from its invocation. The journal keeps the command as the
 * handler wrote it, since SDKs compare it on replay.
 */
import type { CallingHandler } from "#core/model/calling-handler";
import { STREAMS_SERVICE } from "#core/model/index";
import type { AttachTarget, CallRequest } from "#core/service-protocol/index";
import type { SchemaView } from "#runtime/schema/index";
import { scopeRuleOf } from "#runtime/schema/scope-rule";

/** The invocation whose handler makes a call. */
/** A stream that is named without a scope is in that of a caller whose service has a rule. */
export function withStreamScope(request: CallRequest, caller?: CallingHandler): CallRequest {
  const isUnscoped = request.service === STREAMS_SERVICE && !request.key.startsWith("@");
  if (!isUnscoped || request.scope || caller?.scopeRule === undefined) return request;
  return { ...request, scope: caller.target.scope };
}

/** A handler finds a workflow or an idempotent call in the scope where its call would go. */
export function scopeOfAttach(
  schema: SchemaView,
  target: Exclude<AttachTarget, { readonly kind: "invocation" }>,
  callerScope: string | undefined,
): string | undefined {
  if (target.scope || callerScope === undefined) return target.scope || undefined;
  const service = target.kind === "workflow" ? target.workflow : target.service;
  return scopeRuleOf(schema, service)?.inherits ? callerScope : undefined;
}
