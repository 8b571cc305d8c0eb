/**
 * Keeps a call that is made with a tenant's or an end user's token in that tenant. The call stores
 * its tenant (`CallFlow.tenant`), and passes it on to every call that it makes. The server cannot
 * tell which names a handler has taken from its input, so it confines all of them.
 *
 * `inherited-scope.ts` does so for streams, lists and links, and the state machine for ids.
 */
import { MISSING_LIMIT_PART } from "#core/model/flow/limit-scopes";
import { type DeploymentPin, type InvocationMetadata, isEventService } from "#core/model/index";
import { isKeyOfTenant, scopeOfTenant } from "#core/model/security/tenant";
import type { CallingHandler } from "#core/model/services/calling-handler";
import type { ResolvedHandler, SchemaView } from "#runtime/schema/index";
import { KEYS_CONFINED_MESSAGE } from "./inherited-scope.ts";

const CONFINED = "a call with a tenant's or an end user's token stays in its scope";
const REMEDY = 'To name another, give the calling service stet.scope = "shared"';

/** Returns a stored invocation's handler as its commands were resolved, to read its journal. */
export function callingHandlerOf(
  { target, flow }: Pick<InvocationMetadata, "target" | "flow">,
  pin: DeploymentPin | undefined,
  schema: SchemaView,
): CallingHandler {
  const { service, handler } = target;
  // Take the `stet.scope` rule from the deployment that the invocation ran on. If the registry no
  // longer has it, use the latest revision's.
  const known = schema.forAcceptedCalls ?? schema;
  const pinned = pin && known.resolvePinnedHandler(pin.deploymentId, service, handler);
  const { scopeRule, isShared } = pinned ?? schema.resolveHandler(service, handler) ?? {};
  return { target, scopeRule, tenant: isShared ? undefined : flow?.tenant };
}

/** Returns the reason why a handler may not call a service with this scope and key, if any. */
export function findTenantCallProblem(
  { tenant }: CallingHandler,
  { service, serviceType, isShared }: ResolvedHandler,
  { scope, key }: { readonly scope: string | undefined; readonly key: string },
): string | undefined {
  if (tenant === undefined) return undefined;
  const isInScope = scope === scopeOfTenant(tenant);
  if (isInScope && isKeyOfTenant(tenant, key)) return undefined;
  if (scope !== undefined) return `${CONFINED}. ${REMEDY}`;
  // A plain service has no state, and the key of an event only orders it.
  if (serviceType === "service" || isShared || isEventService(service)) return undefined;
  if (isInScope) return describeOtherKey(service);
  return (
    `${CONFINED}, and this key has none. Give ${service} stet.scope = "inherit" if each tenant ` +
    'has its own, or "shared" if all use the same'
  );
}

/** Returns the error message for an object or workflow outside the keys of a call's token. */
export function describeOtherKey(service: string): string {
  const remedy = `Use one, or give ${service} stet.scope = "shared" if all users may call it`;
  return `${KEYS_CONFINED_MESSAGE}. ${remedy}`;
}

/** Refuses a permit for another tenant's level of a limit that has one for each scope. */
export function findTenantPermitProblem(
  { tenant }: CallingHandler,
  path: string,
  schema: SchemaView,
): string | undefined {
  if (tenant === undefined) return undefined;
  const [first = "", second = tenant] = path.split("/");
  const isOwn = second === tenant || second === MISSING_LIMIT_PART;
  if (isOwn || !schema.limitNames?.().scoped.has(first)) return undefined;
  return `${CONFINED}, and this level is another tenant's. ${REMEDY}`;
}
