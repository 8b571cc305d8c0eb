/**
 * What a rule can limit. The rule book, its records and its rows take their fields from here, so
 * that a new one does not compile until each of them has it.
 */
export interface RuleLimits {
  /** Invocations that may run at a time. */
  readonly concurrency: number;
}

/** The limits that a rule sets; undefined is unlimited. */
export type SetLimits = { readonly [K in keyof RuleLimits]: RuleLimits[K] | undefined };
