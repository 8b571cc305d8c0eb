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

/** Merges everything that a future waits for into one node. */
export function flattenFuture(future: Future): Future {
  const parts = [future, ...future.nested.map(flattenFuture)];
  return {
    combinator: "unknown",
    completions: parts.flatMap(({ completions }) => completions),
    signals: parts.flatMap(({ signals }) => signals),
    namedSignals: parts.flatMap(({ namedSignals }) => namedSignals),
    nested: [],
  };
}
