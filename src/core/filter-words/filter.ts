import type { InvocationDisplayState } from "./states.ts";

/**
 * The filter fields that match text. `text`, the field of a bare word, searches id, key and error.
 * `contains` also searches input and result.
 */
export const TEXT_FIELDS = [
  "service",
  "handler",
  "key",
  "scope",
  "id",
  "error",
  "step",
  "deployment",
  "by",
  "text",
  "contains",
  "input",
  "result",
] as const;
export type TextField = (typeof TEXT_FIELDS)[number];

/** The filter fields that search payloads. */
export type PayloadField = Extract<TextField, "contains" | "input" | "result">;

export function isPayloadField(field: string): field is PayloadField {
  return field === "contains" || field === "input" || field === "result";
}

/** A wildcard pattern, as its literal parts. Any text may occur between consecutive parts. */
export interface TextPattern {
  readonly parts: readonly string[];
}

/** The values of the filter word `waits:`, which name what an invocation is waiting for. */
export const FILTER_WAIT_KINDS = [
  /** The lock on its key, a limit, or a free execution slot. */
  "lock",
  /** The start time of a delayed call. */
  "time",
  "timer",
  "call",
  "promise",
  "awakeable",
  /** The invocation waits for an awakeable or a named signal. */
  "signal",
  /** The invocation waits for a timer, a call or a promise. */
  "step",
  /**
   * The invocation waits for a call whose result will never arrive, because a restore lost the
   * call.
   */
  "lost",
] as const;
export type FilterWaitKind = (typeof FILTER_WAIT_KINDS)[number];

/** A point in time: relative to now, or absolute such as `2026-12-24T18:00:00Z`. */
export type FilterTime = { readonly agoMs: number } | { readonly time: string };

/** One condition of a filter. If it has several values, any of them may match. */
export type FilterCondition =
  | { readonly field: "state"; readonly values: readonly InvocationDisplayState[] }
  | { readonly field: "waits"; readonly values: readonly FilterWaitKind[] }
  | { readonly field: TextField; readonly values: readonly TextPattern[] }
  /** Compares the whole value of a business field, which `stet.about` declares. */
  | { readonly field: "about"; readonly name: string; readonly values: readonly string[] }
  /**
   * Filters by time: the time at which the invocation was accepted or, if `isOfEnd` is set, the
   * time at which it ended.
   */
  | { readonly field: "since" | "until"; readonly moment: FilterTime; readonly isOfEnd?: true }
  /**
   * Compares the milliseconds from the first attempt to the end (`took`), or the number of attempts
   * (`tries`).
   */
  | {
      readonly field: "took" | "tries";
      readonly comparison: "at-least" | "below";
      readonly limit: number;
    };

/** A condition that may be negated. */
export type FilterTerm = FilterCondition & { readonly isNot: boolean };

/** The sort orders of a list of invocations. The first is the default. */
export const INVOCATION_SORT_ORDERS = [
  "newest",
  "oldest",
  "changed",
  "longest",
  "tries",
  "journal",
] as const;
export type InvocationSortOrder = (typeof INVOCATION_SORT_ORDERS)[number];
