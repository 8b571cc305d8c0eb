import type { State } from "./states.ts";

/**
 * Fields with texts. `text` is what a bare word looks for in id, key and error; `contains` looks
 * in input and result as well.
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

/** Those that look at payloads. */
export type PayloadField = Extract<TextField, "contains" | "input" | "result">;

export function isPayloadField(field: string): field is PayloadField {
  return field === "contains" || field === "input" || field === "result";
}

/** What a value may look like. More than one part: anything may stand between them. */
export interface Pattern {
  readonly parts: readonly string[];
}

/** What an invocation may wait for. */
export const WAITS = [
  /** Its key, a limit, or a place to run. */
  "lock",
  /** The time for which it was sent. */
  "time",
  "timer",
  "call",
  "promise",
  "awakeable",
  /** An awakeable, or a signal with a name. */
  "signal",
  /** A timer, a call, a promise. */
  "step",
  /** A call whose result will never come, since a restore has lost it. */
  "lost",
] as const;
export type Wait = (typeof WAITS)[number];

/** A moment: so long ago, or a time such as `2026-12-24T18:00:00Z`. */
export type Moment = { readonly agoMs: number } | { readonly time: string };

/** One condition; several values are alternatives. */
export type Condition =
  | { readonly field: "state"; readonly values: readonly State[] }
  | { readonly field: "waits"; readonly values: readonly Wait[] }
  | { readonly field: TextField; readonly values: readonly Pattern[] }
  /** Accepted, or ended, after or before a moment. */
  | { readonly field: "since" | "until"; readonly moment: Moment; readonly isOfEnd?: true }
  /** Milliseconds from the first attempt to the end, or attempts: at least, or less than. */
  | {
      readonly field: "took" | "tries";
      readonly comparison: "at-least" | "below";
      readonly limit: number;
    };

/** A condition, or its opposite. */
export type Term = Condition & { readonly isNot: boolean };

/** Orders of a list; the first is the default. */
export const SORTS = ["newest", "oldest", "changed", "longest", "tries"] as const;
export type Sort = (typeof SORTS)[number];
