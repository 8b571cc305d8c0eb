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

/** The signals and completions that a call's handler last reported waiting for. */
export interface AwaitedNotifications {
  readonly signals: readonly SignalId[];
  readonly completions: readonly number[];
  readonly isSuspended: boolean;
  /** The number of journal entries when this information was read. */
  readonly journalLength: number;
}

/** A call with its journal, as a cluster has recorded it. */
export interface RecordedCall {
  readonly id: InvocationId;
  readonly target: InvocationTarget;
  readonly createdAtMs: number;
  /** The protocol version that the call began with. */
  readonly protocolVersion: number | undefined;
  readonly libraryOrder?: string | undefined;
  readonly entries: readonly JournalEntry[];
  readonly hasEnded?: boolean | undefined;
  /**
   * Whether no attempt is running or queued: the last attempt failed, or the call is paused or has
   * ended.
   */
  readonly isStopped?: boolean | undefined;
  readonly awaiting?: AwaitedNotifications | undefined;
  /** The id of the deployment that the call is pinned to. */
  readonly deployment?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  readonly limitKey?: string | undefined;
  /** The tag that the call's awakeable ids contain; see `rerunTagOf`. */
  readonly rerunTag?: number | undefined;
  /** The random seed that a restart from a step has kept, if the cluster shows it. */
  readonly randomSeed?: Uint64Halves | undefined;
  /**
   * The random seeds of the calls that this call was restarted from, for a cluster that does not
   * show `randomSeed`.
   */
  readonly earlierSeeds?: readonly Uint64Halves[] | undefined;
}

/**
 * A dummy step that is appended to a replayed journal. No handler takes it, so the SDK reports a
 * mismatch as soon as the handler goes beyond the recorded steps.
 */
const GUARD: JournalEntry = {
  type: COMMAND_TYPES.completeAwakeable,
  body: Buffer.from("\x0a\x11end of the replay", "latin1"),
  appendedAtMs: 0,
};

/**
 * Returns the steps to replay, starting with the input. The output is left out, since new code may
 * return a different result.
 */
export function replayStepsOf(entries: readonly JournalEntry[]): readonly JournalEntry[] {
  return entries.filter(({ type }) => !isNotificationType(type) && type !== COMMAND_TYPES.output);
}

/** A call without a step does all its work outside steps, so a replay would repeat that work. */
export function hasRecordedStep({ entries }: RecordedCall): boolean {
  return replayStepsOf(entries).length > 1;
}

/**
 * Returns the journal with only its first `count` steps, followed by a guard step that stops the
 * handler. The SDK never gets past the guard, so it is still replaying when it stops. It therefore
 * runs no function in `ctx.run`, even if that step's result is missing.
 */
export function journalWithGuardStep(
  entries: readonly JournalEntry[],
  count: number,
): readonly JournalEntry[] {
  let seen = 0;
  const kept = entries.filter(
    ({ type }) => isNotificationType(type) || (type !== COMMAND_TYPES.output && seen++ < count),
  );
  return [...kept, GUARD];
}

/** Rebuilds the state as the handler first read it, without the handler's later writes. */
export function rebuildInitialState(entries: readonly JournalEntry[]): {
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
