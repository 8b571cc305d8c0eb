/**
 * The quantities that a flow-control rule can limit. All stored forms of a rule derive their fields
 * from this type, so a new field does not compile until each form handles it.
 */
export interface RuleLimits {
  /** Invocations that may run at a time. */
  readonly concurrency: number;
}

export const CONCURRENCY_MAX = 4_294_967_295;

/** The limits that a rule sets; undefined is unlimited. */
export type PartialRuleLimits = { readonly [K in keyof RuleLimits]: RuleLimits[K] | undefined };
