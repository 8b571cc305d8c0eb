import { fitsPattern } from "#base/fits-pattern";
import { LIMIT_KINDS, type Patterns, type TokenRestrictions } from "#core/model/role-names";

export type { TokenRestrictions };

/** What an invocation, or the state of an object, belongs to. */
export interface Belongings {
  readonly service: string;
  /** Undefined outside all scopes. */
  readonly scope?: string | undefined;
  /** Undefined for services without keys. */
  readonly key?: string | undefined;
}

export function isWithin(limits: TokenRestrictions | undefined, belongings: Belongings): boolean {
  if (limits === undefined) return true;
  const { services, scopes, keys, anyOf } = limits;
  const { service, scope, key } = belongings;
  if (!(fits(services, service) && fits(scopes, scope) && fits(keys, key))) return false;
  return anyOf === undefined || anyOf.some((each) => isWithin(each, belongings));
}

/** Whether all keys that begin with `key` are within the limits. */
export function isPrefixWithin(limits: TokenRestrictions, belongings: Belongings): boolean {
  const { anyOf, keys, ...others } = limits;
  // A pattern with an open end that fits the prefix also fits whatever follows it.
  const open = keys?.filter((pattern) => pattern.endsWith("*"));
  if (!isWithin({ ...others, keys: open }, belongings)) return false;
  return anyOf === undefined || anyOf.some((each) => isPrefixWithin(each, belongings));
}

/**
 * Whether a client may list objects: only if it sees all that the list covers. A cursor names an
 * object and its value, so leaving others out of a page would not hide them.
 */
export function mayList(
  limits: TokenRestrictions,
  service: string,
  range: { readonly scope: string | undefined } | "all-scopes",
): boolean {
  const { services, scopes, keys, anyOf } = limits;
  const seesRange = range === "all-scopes" ? fitsAll(scopes) : fits(scopes, range.scope);
  if (!(fits(services, service) && fitsAll(keys) && seesRange)) return false;
  return anyOf === undefined || anyOf.some((each) => mayList(each, service, range));
}

/** Why `mayList` says no. */
export function describeListRefusal(limits: TokenRestrictions): string {
  return `${describeRefusal(limits)}. To list objects, name a scope whose keys it may all use`;
}

/** Limits within which is exactly what is within one of the given ones. */
export function uniteLimits(all: readonly Patterns[]): TokenRestrictions {
  const unite = (kind: keyof Patterns) =>
    all.some((each) => each[kind] === undefined)
      ? undefined
      : [...new Set(all.flatMap((each) => each[kind] ?? []))];
  const united = { services: unite("services"), scopes: unite("scopes"), keys: unite("keys") };
  // The lists alone would allow the services of one in the scopes of another.
  return all.length === 1 ? united : { ...united, anyOf: all };
}

/** Whether anything of a service can be within the limits. */
export function mayConcern(limits: TokenRestrictions | undefined, service: string): boolean {
  return fits(limits?.services, service);
}

/** The only scopes in which something can be within the limits; undefined if they name none. */
export function scopesWithin(limits: TokenRestrictions | undefined): readonly string[] | undefined {
  const scopes = limits?.scopes;
  const isListed = scopes?.every((pattern) => pattern !== "" && !pattern.includes("*"));
  return isListed ? [...new Set(scopes)] : undefined;
}

/**
 * The patterns of the keys that a client may use in the service and scope of a call, sorted;
 * undefined if it may use all of them.
 */
export function keysWithin(
  limits: TokenRestrictions | undefined,
  { service, scope }: Belongings,
): readonly string[] | undefined {
  const patterns = alternativesOf(limits)
    .filter(({ services, scopes }) => fits(services, service) && fits(scopes, scope))
    .flatMap(({ keys }) => keys ?? ["*"]);
  return fitsAll(patterns) ? undefined : [...new Set(patterns)].sort();
}

/** Something is within the limits if it fits one of these. */
export function alternativesOf(limits: TokenRestrictions | undefined): readonly Patterns[] {
  return limits?.anyOf ?? [limits ?? {}];
}

export function fitsAll(patterns: readonly string[] | undefined): boolean {
  return patterns?.includes("*") ?? true;
}

/** Why something is refused that is outside. */
export function describeRefusal(limits: TokenRestrictions): string {
  return `This is outside the limits of the token: ${describeLimits(limits)}`;
}

/** The limits as people write them: `service Shop*, scope eu`. */
export function describeLimits(limits: TokenRestrictions | undefined): string {
  if (limits?.anyOf !== undefined) return limits.anyOf.map(describeLimits).join("; or ");
  const kinds = Object.entries(LIMIT_KINDS);
  return kinds
    .flatMap(([word, kind]) =>
      (limits?.[kind] ?? []).map((pattern) => `${word} ${pattern || '""'}`),
    )
    .join(", ");
}

function fits(patterns: readonly string[] | undefined, name = ""): boolean {
  return patterns === undefined || patterns.some((pattern) => fitsPattern(pattern, name));
}
