/** A clock, as its *origin*: its distance from this node's monotonic clock. */
export interface ClockOrigin {
  readonly originMs: number;
  /** True if a majority or an operator has vouched for it, and it has not jumped since. */
  readonly isConfirmed: boolean;
}

export interface ClockWitnesses {
  /** The machines of the cluster, with this one. */
  readonly machineCount: number;
  /** Each other machine that is up has a reading, which may be off by its ping's round trip. */
  readonly readings: readonly (ClockOrigin & { readonly errorMs: number; readonly name: string })[];
}

/** Clocks agree if they differ by at most this. */
export const CLOCK_TOLERANCE_MS = 1_000;
/** Fewer machines have no majority that could contradict one of them. */
export const MACHINES_MIN = 3;

/**
 * Returns the time that a node uses, given its wall clock's origin and the previous result. It is
 * `undefined` while the node would have to guess. A node that has had a time always has one.
 */
export function chooseTime(
  ownMs: number,
  before: ClockOrigin | undefined,
  { machineCount, readings }: ClockWitnesses,
): ClockOrigin | undefined {
  if (machineCount < MACHINES_MIN) return { originMs: ownMs, isConfirmed: false };
  const votesFor = (ms: number, voters = readings) =>
    voters.filter((it) => Math.abs(it.originMs - ms) <= CLOCK_TOLERANCE_MS + it.errorMs).length;
  if (1 + votesFor(ownMs) > machineCount / 2) return { originMs: ownMs, isConfirmed: true };
  const hasJumped = before !== undefined && Math.abs(ownMs - before.originMs) > CLOCK_TOLERANCE_MS;
  const heldMs = hasJumped ? before.originMs : ownMs;
  const byPrecision = readings.toSorted((left, right) => left.errorMs - right.errorMs);
  const confirmed = before?.isConfirmed ? [] : byPrecision.filter((each) => each.isConfirmed);
  const followed =
    byPrecision.find(({ originMs }) => votesFor(originMs) > machineCount / 2) ??
    confirmed.find(({ originMs }) => votesFor(originMs, confirmed) === confirmed.length);
  if (followed !== undefined)
    return {
      originMs: votesFor(heldMs, [followed]) ? heldMs : followed.originMs,
      isConfirmed: true,
    };
  return before && { ...before, originMs: heldMs };
}
