import { matchesWildcard } from "#base/fits-pattern";
import {
  type AccessPatterns,
  RESTRICTION_KINDS,
  type TokenRestrictions,
} from "#core/model/security/role-names";

export type { TokenRestrictions };

/** The service, scope and key that an invocation or an object's state belongs to. */
export interface RestrictedTarget {
  readonly service: string;
  /** Undefined if there is no scope. */
  readonly scope?: string | undefined;
  /** Undefined for services without keys. */
  readonly key?: string | undefined;
}

export function isWithinRestrictions(
  limits: TokenRestrictions | undefined,
  target: RestrictedTarget,
): boolean {
  if (limits === undefined) return true;
  const { services, scopes, keys, anyOf } = limits;
  const { service, scope, key } = target;
  if (!(fits(services, service) && fits(scopes, scope) && fits(keys, key))) return false;
  return anyOf === undefined || anyOf.some((each) => isWithinRestrictions(each, target));
}

/** Whether a token's restrictions allow all keys that begin with `target.key`. */
export function isKeyPrefixAllowed(limits: TokenRestrictions, target: RestrictedTarget): boolean {
  const { anyOf, keys, ...others } = limits;
  // A pattern that ends in `*` and matches the prefix also matches every longer key.
  const open = keys?.filter((pattern) => pattern.endsWith("*"));
  if (!isWithinRestrictions({ ...others, keys: open }, target)) return false;
  return anyOf === undefined || anyOf.some((each) => isKeyPrefixAllowed(each, target));
}

/**
 * Whether a client may list a service's objects, which requires that it may see every object in the
 * range. Filtering each page would not hide the other objects, since the paging cursor reveals an
 * object's key and value.
 */
export function mayListObjects(
  limits: TokenRestrictions,
  service: string,
  range: { readonly scope: string | undefined } | "all-scopes",
): boolean {
  const { services, scopes, keys, anyOf } = limits;
  const seesRange = range === "all-scopes" ? matchesEverything(scopes) : fits(scopes, range.scope);
  if (!(fits(services, service) && matchesEverything(keys) && seesRange)) return false;
  return anyOf === undefined || anyOf.some((each) => mayListObjects(each, service, range));
}

/** Returns the message for a client that `mayListObjects` refuses. */
export function describeListRefusal(limits: TokenRestrictions): string {
  return (
    `${describeRestrictionRefusal(limits)}. To list objects, name a scope ` +
    `whose keys it may all use`
  );
}

/** Returns restrictions that allow exactly what at least one of the given restrictions allows. */
export function uniteRestrictions(all: readonly AccessPatterns[]): TokenRestrictions {
  const unite = (kind: keyof AccessPatterns) =>
    all.some((each) => each[kind] === undefined)
      ? undefined
      : [...new Set(all.flatMap((each) => each[kind] ?? []))];
  const united = { services: unite("services"), scopes: unite("scopes"), keys: unite("keys") };
  // Keep the separate restrictions in `anyOf`: the merged lists alone would allow the services of
  // one restriction in the scopes of another.
  return all.length === 1 ? united : { ...united, anyOf: all };
}

/**
 * Returns the restrictions of a token that another token asks for, or undefined if they would allow
 * more than its own `limits`. A list that `wanted` leaves out is inherited.
 */
export function narrowRestrictions(
  limits: TokenRestrictions | undefined,
  wanted: AccessPatterns,
): AccessPatterns | undefined {
  const kinds = Object.values(RESTRICTION_KINDS);
  for (const own of restrictionAlternatives(limits)) {
    // The empty pattern is for services without keys. It is dropped if `own` does not allow those.
    const keys = wanted.keys?.filter((pattern) => pattern !== "" || fits(own.keys, pattern));
    const asked = { ...wanted, keys };
    // A pattern is matched as a text. Only a wildcard matches its `*`, and covers all that it does.
    if (kinds.some((kind) => asked[kind]?.some((pattern) => !fits(own[kind], pattern)))) continue;
    return Object.fromEntries(kinds.map((kind) => [kind, asked[kind] ?? own[kind]]));
  }
  return undefined;
}

/** Whether a token's restrictions can allow anything in a service. */
export function mayAllowService(limits: TokenRestrictions | undefined, service: string): boolean {
  return fits(limits?.services, service);
}

/**
 * Returns the only scopes that a token's restrictions can allow, or undefined unless they list
 * their scopes without wildcards.
 */
export function allowedScopes(
  limits: TokenRestrictions | undefined,
): readonly string[] | undefined {
  const scopes = limits?.scopes;
  const isListed = scopes?.every((pattern) => pattern !== "" && !pattern.includes("*"));
  return isListed ? [...new Set(scopes)] : undefined;
}

/**
 * Returns the sorted patterns of the keys that a client may use in a service and scope, or
 * undefined if it may use all keys.
 */
export function allowedKeyPatterns(
  limits: TokenRestrictions | undefined,
  { service, scope }: RestrictedTarget,
): readonly string[] | undefined {
  const patterns = restrictionAlternatives(limits)
    .filter(({ services, scopes }) => fits(services, service) && fits(scopes, scope))
    .flatMap(({ keys }) => keys ?? ["*"]);
  return matchesEverything(patterns) ? undefined : [...new Set(patterns)].sort();
}

/** Whether a client may use a target's service and key only in some scopes, as a tenant does. */
export function isLimitedToScopes(
  limits: TokenRestrictions | undefined,
  { service, key }: RestrictedTarget,
): boolean {
  return (
    limits !== undefined &&
    !restrictionAlternatives(limits).some(
      ({ services, scopes, keys }) =>
        fits(services, service) && fits(keys, key) && matchesEverything(scopes),
    )
  );
}

/**
 * Splits a token's restrictions into alternative sets of patterns. A target is allowed if it
 * matches any set.
 */
export function restrictionAlternatives(
  limits: TokenRestrictions | undefined,
): readonly AccessPatterns[] {
  return limits?.anyOf ?? [limits ?? {}];
}

export function matchesEverything(patterns: readonly string[] | undefined): boolean {
  return patterns?.includes("*") ?? true;
}

/** Returns the error message for a request that a token's restrictions do not allow. */
export function describeRestrictionRefusal(limits: TokenRestrictions): string {
  return `This is outside the limits of the token: ${describeRestrictions(limits)}`;
}

/** Formats a token's restrictions as users write them, such as `service Shop*, scope eu`. */
export function describeRestrictions(limits: TokenRestrictions | undefined): string {
  if (limits?.anyOf !== undefined) return limits.anyOf.map(describeRestrictions).join("; or ");
  const kinds = Object.entries(RESTRICTION_KINDS);
  return kinds
    .flatMap(([word, kind]) =>
      (limits?.[kind] ?? []).map((pattern) => `${word} ${pattern || '""'}`),
    )
    .join(", ");
}

function fits(patterns: readonly string[] | undefined, name = ""): boolean {
  return patterns === undefined || patterns.some((pattern) => matchesWildcard(pattern, name));
}
