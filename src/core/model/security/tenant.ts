/**
 * A tenant is the part of a cluster to which a token confines a call. Calls and messages store it
 * as one text, in one of three forms:
 *
 * - the name of a scope;
 * - a JSON list of a user and patterns, for a token without a scope that allows only those keys.
 *   Such a user shares one space with the backend, so only names can separate the two;
 * - "", for a token that allows all that has no scope.
 */
import { matchesWildcard } from "#base/fits-pattern";

/**
 * @param keys the patterns of the token, or undefined if it allows all keys
 * @param user a hash of the end user, so that users with the same patterns stay apart
 */
export function tenantWithoutScope(keys: readonly string[] | undefined, user = ""): string {
  // The empty pattern allows services without keys. All users have it, so it names nobody's key.
  return keys === undefined ? "" : JSON.stringify([user, ...keys.filter(Boolean)]);
}

export function isTenantOfKeys(tenant: string | undefined): tenant is `[${string}` {
  return tenant?.startsWith("[") === true;
}

export function scopeOfTenant(tenant: string | undefined): string | undefined {
  return isTenantOfKeys(tenant) ? undefined : tenant || undefined;
}

/** Returns a name for the tenant that stays the same when an end user's keys change. */
export function identityOfTenant(tenant: string): string {
  return (isTenantOfKeys(tenant) && JSON.parse(tenant)[0]) || tenant;
}

/** Returns undefined if the tenant has all keys of its scope. */
function keysOfTenant(tenant: string | undefined): readonly string[] | undefined {
  return isTenantOfKeys(tenant) ? JSON.parse(tenant).slice(1) : undefined;
}

/** Whether a key or a stream's name within the tenant's scope belongs to it. */
export function isKeyOfTenant(tenant: string | undefined, key: string | undefined): boolean {
  const matches = (pattern: string) => key !== undefined && matchesWildcard(pattern, key);
  return keysOfTenant(tenant)?.some(matches) ?? true;
}

/** Whether a tenant has the scope and all keys of another. */
export function coversTenant(tenant: string, other: string): boolean {
  if (scopeOfTenant(tenant) !== scopeOfTenant(other)) return false;
  // A pattern is matched as a text. Only a wildcard matches its `*`, and covers all that it does.
  return (keysOfTenant(other) ?? ["*"]).every((pattern) => isKeyOfTenant(tenant, pattern));
}
