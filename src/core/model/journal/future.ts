/** The way in which a node of a future tree combines its children (service protocol v7). */
export type Combinator =
  | "unknown"
  | "first-completed"
  | "all-completed"
  | "first-succeeded-or-all-failed"
  | "all-succeeded-or-first-failed";

/**
 * The tree of completions and signals that a suspended invocation waits for. The flat lists of
 * protocol v5 and v6 become one `unknown` node.
 */
export interface Future {
  readonly combinator: Combinator;
  readonly completions: readonly number[];
  readonly signals: readonly number[];
  readonly namedSignals: readonly string[];
  readonly nested: readonly Future[];
}
