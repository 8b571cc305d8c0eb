/**
 * The quantities that a rule can limit. The stored rules, their records and their rows all take
 * their fields from here, so a new field does not compile until each of them handles it.
 */
export interface RuleLimits {
  /** Invocations that may run at a time. */
  readonly concurrency: number;
}

/** The limits that a rule sets; undefined is unlimited. */
export type PartialRuleLimits = { readonly [K in keyof RuleLimits]: RuleLimits[K] | undefined };
