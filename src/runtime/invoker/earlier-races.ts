/**
 * Remembers what a handler has raced against something else, as against a timeout. No journal says
 * that, and a signed link needs it to tell "no longer awaited" from "not awaited yet".
 */
import {
  CANCEL_SIGNAL,
  type Future,
  flattenFuture,
  type InvocationTarget,
} from "#core/model/index";

/** Of completions, and of signals; the newest stay. */
const IDS_MAX = 256;

/** Adds what the handler awaits now, if that is a race in which a link may take part. */
export function withRace(
  earlier: Future | undefined,
  awaited: Future | undefined,
  { handlerType }: InvocationTarget,
): Future | undefined {
  if (awaited === undefined) return earlier;
  const flat = flattenFuture(awaited);
  const signals = flat.signals.filter((signal) => signal !== CANCEL_SIGNAL);
  if (flat.completions.length + signals.length + flat.namedSignals.length < 2) return earlier;
  // A completion may stand for a promise, but only the run of a workflow counts for a link.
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

/** The part of the earlier races that a suspension does not name itself; undefined for none. */
export function withoutAwaited(earlier: Future | undefined, awaited: Future): Future | undefined {
  if (earlier === undefined) return undefined;
  const flat = flattenFuture(awaited);
  const except = (ids: readonly number[], named: readonly number[]) => [
    ...new Set(ids).difference(new Set(named)),
  ];
  const completions = except(earlier.completions, flat.completions);
  const signals = except(earlier.signals, flat.signals);
  return completions.length + signals.length > 0 ? { ...earlier, completions, signals } : undefined;
}
