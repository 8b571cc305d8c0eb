import { fitsPattern } from "#base/fits-pattern";

/** What an invocation, or the state of an object, belongs to. */
export interface Belongings {
  readonly service: string;
  /** Undefined outside all scopes. */
  readonly scope?: string | undefined;
  /** Undefined for services without keys. */
  readonly key?: string | undefined;
}

/**
 * What a token is limited to, each by patterns in which `*` stands for any characters. One of them
 * has to fit; a list that is left out limits nothing. What has no scope or no key fits `*` and the
 * empty pattern.
 */
export interface Limits {
  readonly services?: readonly string[] | undefined;
  readonly scopes?: readonly string[] | undefined;
  readonly keys?: readonly string[] | undefined;
}

/** The kinds of patterns, by the word that people use for one of them. */
export const LIMIT_KINDS = { service: "services", scope: "scopes", key: "keys" } as const;

export function isWithin(limits: Limits | undefined, { service, scope, key }: Belongings): boolean {
  if (limits === undefined) return true;
  const { services, scopes, keys } = limits;
  return fits(services, service) && fits(scopes, scope) && fits(keys, key);
}

/** Whether anything of a service can be within the limits. */
export function mayConcern(limits: Limits | undefined, service: string): boolean {
  return fits(limits?.services, service);
}

/** Why something is refused that is outside. */
export function describeRefusal(limits: Limits): string {
  return `This is outside the limits of the token: ${describeLimits(limits)}`;
}

/** The limits as people write them: `service Shop*, scope eu`. */
export function describeLimits(limits: Limits | undefined): string {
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
