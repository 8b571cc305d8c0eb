import {
  COMMAND_TYPES,
  decodeEagerState,
  type InvocationId,
  type InvocationTarget,
  isNotificationType,
  type JournalEntry,
  type SignalId,
  type Uint64Halves,
} from "#core/model/index";

/** What the handler of a call last said that it waits for. */
export interface Awaiting {
  readonly signals: readonly SignalId[];
  readonly completions: readonly number[];
  readonly isSuspended: boolean;
  /** Entries that the journal had when this was read. */
  readonly journalLength: number;
}

/** A call with its journal, as a cluster has recorded it. */
export interface RecordedCall {
  readonly id: InvocationId;
  readonly target: InvocationTarget;
  readonly createdAtMs: number;
  /** That it began with. */
  readonly protocolVersion: number | undefined;
  readonly entries: readonly JournalEntry[];
  readonly hasEnded?: boolean | undefined;
  /** No attempt runs or waits: the last one has failed, or the call is paused or has ended. */
  readonly isStopped?: boolean | undefined;
  readonly awaiting?: Awaiting | undefined;
  /** That it runs on. */
  readonly deployment?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  readonly limitKey?: string | undefined;
  /** Of the calls that it is a restart of: a restart from a step keeps their random numbers. */
  readonly earlierSeeds?: readonly Uint64Halves[] | undefined;
}

/** A step that no handler takes: whatever comes behind the journal differs from it. */
const END: JournalEntry = {
  type: COMMAND_TYPES.completeAwakeable,
  body: Buffer.from("\x0a\x11end of the replay", "latin1"),
  appendedAtMs: 0,
};

/** The steps to repeat, from the input on. The result is none: new code may return another. */
export function stepsOf(entries: readonly JournalEntry[]): readonly JournalEntry[] {
  return entries.filter(({ type }) => !isNotificationType(type) && type !== COMMAND_TYPES.output);
}

/**
 * The journal with its first `count` steps, and one behind them that stops the handler. The SDK
 * never gets past that one, so it is still replaying when it stops, and runs no function in
 * `ctx.run`, not even one whose result is missing.
 */
export function guarded(entries: readonly JournalEntry[], count: number): readonly JournalEntry[] {
  let seen = 0;
  const kept = entries.filter(
    ({ type }) => isNotificationType(type) || (type !== COMMAND_TYPES.output && seen++ < count),
  );
  return [...kept, END];
}

/** State as the handler has read it: what it has written since must not be there. */
export function stateOf(entries: readonly JournalEntry[]): {
  readonly entries: readonly (readonly [key: string, value: Uint8Array])[];
  readonly partial: boolean;
} {
  const state = new Map<string, Uint8Array>();
  for (const { type, body } of entries) {
    if (type !== COMMAND_TYPES.getEagerState) continue;
    const { key, value } = decodeEagerState(body);
    if (value !== undefined && !state.has(key)) state.set(key, value);
  }
  const isLazy = entries.some(
    ({ type }) => type === COMMAND_TYPES.getLazyState || type === COMMAND_TYPES.getLazyStateKeys,
  );
  return { entries: [...state], partial: isLazy };
}
