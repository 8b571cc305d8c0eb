import type { Future } from "#core/model/index";

/** Lists all completions and signals in a future, ignoring its combinators. */
export function flattenFuture(future: Future): {
  readonly completions: readonly number[];
  readonly signals: readonly (number | string)[];
} {
  const nested = future.nested.map(flattenFuture);
  return {
    completions: [...future.completions, ...nested.flatMap(({ completions }) => completions)],
    signals: [
      ...future.signals,
      ...future.namedSignals,
      ...nested.flatMap(({ signals }) => signals),
    ],
  };
}
