/**
 * Determines the scope that a handler's command inherits from its invocation. The journal keeps the
 * command as the handler wrote it, since SDKs compare it on replay.
 */

import {
  findStreamAddressProblem,
  parseStreamAddress,
  type StreamAddress,
} from "#core/model/index";
import { isKeyOfTenant, scopeOfTenant } from "#core/model/security/tenant";
import type { CallingHandler } from "#core/model/services/calling-handler";
import type { AttachTarget, CallRequest } from "#core/service-protocol/index";
import type { SchemaView } from "#runtime/schema/index";
import { scopeRuleOf } from "#runtime/schema/scope-rule";

/** The error message for a handler that is confined to its own scope but names another. */
export const SCOPE_CONFINED_MESSAGE =
  "the service is confined to the scope of its call (by stet.scope, or by the caller's token)";

/** The start of the error message for a name outside the keys of a token without a scope. */
export const KEYS_CONFINED_MESSAGE =
  "without a scope, a user's call reaches only the keys of its token (users/NAME/* by default)";

/** Whether a handler reaches only the streams, lists, links and budgets of `ownScopeOf`. */
export function isConfined(caller: CallingHandler | undefined): boolean {
  return caller?.tenant !== undefined || caller?.scopeRule?.isConfined === true;
}

/** Returns the scope of a handler's call, or else that of the tenant for which it runs. */
export function ownScopeOf(caller: CallingHandler | undefined): string | undefined {
  return caller?.target.scope ?? scopeOfTenant(caller?.tenant);
}

/**
 * Returns true if the handler is confined to its own scope, and its command names another scope.
 * @param named scopes in the command: `undefined` names none, and "" means outside all scopes
 */
export function violatesScopeConfinement(
  caller: CallingHandler | undefined,
  ...named: unknown[]
): boolean {
  if (!isConfined(caller)) return false;
  return named.some((scope) => scope !== undefined && scope !== (ownScopeOf(caller) ?? ""));
}

/** Returns a stream's name without the prefix `@scope/`. The prefix of any other scope is kept. */
export function stripStreamScopePrefix(key: string, scope: string | undefined): string {
  const prefix = `@${scope}/`;
  return scope !== undefined && key.startsWith(prefix) ? key.slice(prefix.length) : key;
}

/**
 * Returns the stream that a call of `stet.streams` addresses, or an error message without user
 * data. The call's key may name a scope, since not every SDK can set one on a generic call. For a
 * handler that is confined to its own scope, the key never selects another, since keys are often
 * built from user input.
 */
export function streamAddressOfCall(
  { key, scope: named }: CallRequest,
  caller: CallingHandler | undefined,
): StreamAddress | string {
  const own = caller?.scopeRule || isConfined(caller) ? ownScopeOf(caller) : undefined;
  if (violatesScopeConfinement(caller, named || undefined)) return SCOPE_CONFINED_MESSAGE;
  if (!isKeyOfTenant(caller?.tenant, key)) {
    return `${KEYS_CONFINED_MESSAGE}. Name the stream so, or add its name to the token's "keys"`;
  }
  if (isConfined(caller)) return checked({ scope: own, name: stripStreamScopePrefix(key, own) });
  const address = parseStreamAddress(key);
  if (typeof address === "string") return address;
  if (named && (address.scope ?? named) !== named) {
    return "the key names another scope than the call has";
  }
  const scope = named || own;
  return address.scope === undefined && scope ? checked({ ...address, scope }) : address;
}

function checked(address: StreamAddress): StreamAddress | string {
  return findStreamAddressProblem(address) ?? address;
}

/**
 * Returns the scope in which a handler's attach looks for a workflow run or an idempotent call. It
 * is the scope that a call from this handler to that service would get.
 */
export function scopeOfAttach(
  schema: SchemaView,
  target: Exclude<AttachTarget, { readonly kind: "invocation" }>,
  callerScope: string | undefined,
): string | undefined {
  if (target.scope || callerScope === undefined) return target.scope || undefined;
  const service = target.kind === "workflow" ? target.workflow : target.service;
  return scopeRuleOf(schema, service)?.inherits ? callerScope : undefined;
}
