/**
 * Remembers which futures a handler has raced against others, such as a timeout. The journal does
 * not record races. A signed link (a URL that completes a future) needs them to distinguish "no
 * longer awaited" from "not awaited yet".
 */
import {
  CANCEL_SIGNAL,
  type Future,
  flattenFuture,
  type InvocationTarget,
} from "#core/model/index";

/** Maximum of remembered completion ids, and likewise of signal ids. The newest are kept. */
const IDS_MAX = 256;

/**
 * Adds the ids in the future `awaited` to those in `earlier`, the handler's earlier races. It does
 * so only if `awaited` has several parts, and a signed link could complete one.
 */
export function addRacedFutures(
  earlier: Future | undefined,
  awaited: Future | undefined,
  { handlerType }: InvocationTarget,
): Future | undefined {
  if (awaited === undefined) return earlier;
  const flat = flattenFuture(awaited);
  const signals = flat.signals.filter((signal) => signal !== CANCEL_SIGNAL);
  if (flat.completions.length + signals.length + flat.namedSignals.length < 2) return earlier;
  // Remember completion ids only for a workflow run, since signed links complete promises only
  // there.
  const completions = handlerType === "workflow" ? flat.completions : [];
  if (completions.length + signals.length === 0) return earlier;
  const merge = (before: readonly number[] = [], added: readonly number[]) =>
    [...new Set([...before, ...added])].slice(-IDS_MAX);
  return {
    ...flat,
    completions: merge(earlier?.completions, completions),
    signals: merge(earlier?.signals, signals),
    namedSignals: [],
  };
}

/**
 * Returns the ids that the handler raced earlier and no longer awaits when it suspends, or
 * undefined if there are none.
 */
export function racesNoLongerAwaited(
  earlier: Future | undefined,
  awaited: Future,
): Future | undefined {
  if (earlier === undefined) return undefined;
  const flat = flattenFuture(awaited);
  const except = (ids: readonly number[], named: readonly number[]) => [
    ...new Set(ids).difference(new Set(named)),
  ];
  const completions = except(earlier.completions, flat.completions);
  const signals = except(earlier.signals, flat.signals);
  return completions.length + signals.length > 0 ? { ...earlier, completions, signals } : undefined;
}
