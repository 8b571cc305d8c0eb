/**
 * The time axis of a timeline: maps times to pixels, so that the bars of visible steps can be
 * compared. Long idle periods are folded to a small fixed width.
 */

/**
 * A time interval. `works` is true if a step is executing in it, and false if it is only waiting.
 */
export interface TimeInterval {
  readonly startMs: number;
  readonly endMs: number;
  readonly works: boolean;
}

/** An idle period that the axis collapses to a small width. */
export interface AxisFold {
  readonly x: number;
  readonly width: number;
  readonly durationMs: number;
}

export interface Tick {
  readonly x: number;
  readonly offsetMs: number;
}

export interface TimeAxis {
  readonly folds: readonly AxisFold[];
  readonly ticks: readonly Tick[];
  /** Converts a time to a position in pixels. */
  x(atMs: number): number;
  /** Converts a position in pixels to a time, clamped to the ends of the axis. */
  at(x: number): number;
}

const FOLD_PIXELS = 60;
const TICK_PIXELS_MIN = 76;
const LABEL_PIXELS = 60;
/** An idle period is folded if it is more than this many times as long as all working time. */
const FOLD_RATIO = 3;
const FOLD_MS_MIN = 2_000;

interface Piece {
  readonly startMs: number;
  readonly endMs: number;
  readonly isFolded: boolean;
  readonly x: number;
  readonly width: number;
}

/**
 * Builds the axis for the visible intervals.
 *
 * @param originMs the time that ticks label as offset 0
 */
export function layOutTimeAxis(
  stretches: readonly TimeInterval[],
  options: { readonly width: number; readonly originMs: number; readonly folds: boolean },
): TimeAxis {
  const pieces = piecesOf(stretches, options);
  return {
    folds: pieces
      .filter(({ isFolded }) => isFolded)
      .map(({ x, width, startMs, endMs }) => ({ x, width, durationMs: endMs - startMs })),
    ticks: ticksOf(pieces, options.originMs),
    x: (atMs) => {
      const piece = pieces.find(({ endMs }) => atMs <= endMs) ?? pieces.at(-1);
      if (piece === undefined) return 0;
      const { x, width, startMs, endMs } = piece;
      const part = (atMs - startMs) / Math.max(1e-6, endMs - startMs);
      return x + width * Math.min(1, Math.max(0, part));
    },
    at: (pixel) => {
      const piece = pieces.find(({ x, width }) => pixel <= x + width) ?? pieces.at(-1);
      if (piece === undefined) return stretches[0]?.startMs ?? options.originMs;
      const { x, width, startMs, endMs } = piece;
      return startMs + (endMs - startMs) * Math.min(1, Math.max(0, (pixel - x) / width));
    },
  };
}

function piecesOf(
  stretches: readonly TimeInterval[],
  { width, folds }: { readonly width: number; readonly folds: boolean },
): readonly Piece[] {
  const gaps = gapsOf(stretches);
  const long = (gap: Gap, restMs: number) =>
    gap.isIdle && gap.endMs - gap.startMs > Math.max(FOLD_MS_MIN, FOLD_RATIO * restMs);
  // Collapse the longest idle gaps first. Whether a gap is long enough depends on how much time is
  // left on the axis after the earlier ones were collapsed.
  const folded = new Set<Gap>();
  let restMs = gaps.reduce((sum, { startMs, endMs }) => sum + endMs - startMs, 0);
  const byLength = [...gaps].sort((a, b) => b.endMs - b.startMs - (a.endMs - a.startMs));
  for (const gap of folds ? byLength : []) {
    const lengthMs = gap.endMs - gap.startMs;
    const othersMs = restMs - lengthMs;
    if (!long(gap, Math.min(othersMs, workOf(gaps)))) continue;
    folded.add(gap);
    restMs = othersMs;
  }
  const foldPixels = Math.min(FOLD_PIXELS, Math.max(0, 0.6 * width) / Math.max(1, folded.size));
  const unfoldedPixels = Math.max(1, width - folded.size * foldPixels);
  let x = 0;
  return gaps.map((gap) => {
    const isFolded = folded.has(gap);
    const part = (gap.endMs - gap.startMs) / Math.max(1e-6, restMs);
    const piece = { ...gap, isFolded, x, width: isFolded ? foldPixels : unfoldedPixels * part };
    x += piece.width;
    return piece;
  });
}

interface Gap {
  readonly startMs: number;
  readonly endMs: number;
  readonly isIdle: boolean;
}

function workOf(gaps: readonly Gap[]): number {
  return gaps.reduce((sum, gap) => sum + (gap.isIdle ? 0 : gap.endMs - gap.startMs), 0);
}

/**
 * Splits the time at every start and end of an interval, and marks the pieces in which no step
 * executes as idle.
 */
function gapsOf(stretches: readonly TimeInterval[]): readonly Gap[] {
  const moments = [...new Set(stretches.flatMap(({ startMs, endMs }) => [startMs, endMs]))];
  moments.sort((a, b) => a - b);
  const work = stretches.filter(({ works }) => works);
  return moments.slice(1).map((endMs, index) => {
    const startMs = moments[index] ?? endMs;
    const isIdle = !work.some((each) => each.startMs < endMs && each.endMs > startMs);
    return { startMs, endMs, isIdle };
  });
}

function ticksOf(pieces: readonly Piece[], originMs: number): readonly Tick[] {
  const open = pieces.filter(({ isFolded }) => !isFolded);
  const durationMs = open.reduce((sum, { startMs, endMs }) => sum + endMs - startMs, 0);
  const pixels = open.reduce((sum, { width }) => sum + width, 0);
  const stepMs = roundTickSpacing((durationMs * TICK_PIXELS_MIN) / Math.max(1, pixels));
  const endAt = pieces.reduce((end, { width }) => end + width, 0);
  const foldsAt = [...pieces.filter(({ isFolded }) => isFolded).map(({ x }) => x), endAt];
  const ticks: Tick[] = [];
  let freeFrom = 0;
  for (const { startMs, endMs, x, width, isFolded } of pieces) {
    if (isFolded) {
      freeFrom = x + width;
      continue;
    }
    const first = Math.ceil((startMs - originMs) / stepMs) * stepMs;
    for (let offsetMs = first; originMs + offsetMs <= endMs; offsetMs += stepMs) {
      const part = (originMs + offsetMs - startMs) / Math.max(1e-6, endMs - startMs);
      const at = x + width * part;
      if (at < freeFrom || foldsAt.some((fold) => fold >= at && fold < at + LABEL_PIXELS)) continue;
      ticks.push({ x: at, offsetMs });
      freeFrom = at + TICK_PIXELS_MIN;
    }
  }
  return ticks;
}

const ROUND = [1, 2, 5, 10];
/** Tick spacings from one second up follow clock units, such as 15 seconds or 30 minutes. */
const CLOCK_MS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21600, 43200].map(
  (seconds) => seconds * 1_000,
);
const DAY_MS = 86_400_000;

/** Rounds a number of milliseconds up to a round tick spacing. */
export function roundTickSpacing(atLeastMs: number): number {
  if (atLeastMs > 1_000) {
    const found = CLOCK_MS.find((step) => step >= atLeastMs);
    return found ?? Math.ceil(atLeastMs / DAY_MS) * DAY_MS;
  }
  const power = 10 ** Math.floor(Math.log10(Math.max(0.1, atLeastMs)));
  return (ROUND.find((each) => each * power >= atLeastMs) ?? 10) * power;
}
