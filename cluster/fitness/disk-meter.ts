import { SYNC_MS_MIN } from "./judge-fitness.ts";

/** The typical duration of a write is the median of the seconds with writes, among this many. */
const WINDOW_SECONDS = 8;
const SECONDS_MIN = 4;
/** After a slow write, a quiet node probes its disk for this long. */
const DOUBT_SECONDS = 12;
/** A larger write takes longer on a sound disk too, by up to `MS_PER_BYTE`. */
const SMALL_BYTES_MAX = 256 * 1024;
const MS_PER_BYTE = 20 / (1024 * 1024);

/** Measures the disk by the writes of the log. `FitnessMonitor` calls `endSecond` every second. */
export class DiskMeter {
  /** See `Vitals`. */
  stallMs = 0;
  syncMs: number | undefined;
  /** The fastest write of each recent second, so that a few slow ones among many do not count. */
  readonly #seconds: (number | undefined)[] = [];
  /** The same, with unfinished writes, and those that were slow for lack of CPU. */
  readonly #observedMs: (number | undefined)[] = [];
  #fastestMs: number | undefined;
  /** The fastest large write of this second has taken this much longer than its size explains. */
  #excessMs: number | undefined;
  #stalledSeconds = 0;
  #doubtSeconds = 0;
  #isProbing = false;

  /** True for a while after a slow write, and during one that does not end. */
  get isInDoubt(): boolean {
    return this.#doubtSeconds > 0 || this.stallMs > 0;
  }

  /** Says that the next write only measures the disk. Such a write renews no doubt. */
  noteProbe(): void {
    this.#isProbing = true;
  }

  noteWrite(bytes: number, durationMs: number): void {
    const isProbe = this.#isProbing;
    this.#isProbing = false;
    this.#stalledSeconds = 0;
    this.stallMs = 0;
    if (bytes > SMALL_BYTES_MAX) {
      const excessMs = durationMs - bytes * MS_PER_BYTE;
      this.#excessMs = Math.min(excessMs, this.#excessMs ?? excessMs);
      return;
    }
    this.#fastestMs = Math.min(durationMs, this.#fastestMs ?? durationMs);
    if (this.#fastestMs >= SYNC_MS_MIN && !isProbe) this.#doubtSeconds = DOUBT_SECONDS;
  }

  /**
   * Updates the figures, and returns true if the second had a small write.
   * @param writingMs the age of the unfinished write, or 0
   * @param isShortOfCpu true if the node may have noticed the end of its writes late
   */
  endSecond(writingMs: number, isShortOfCpu: boolean): boolean {
    // After a pause of the process, a write looks old although it is done. So count only the
    // seconds in which the node ran.
    this.#stalledSeconds = writingMs === 0 ? 0 : this.#stalledSeconds + 1;
    const stallMs = Math.min(Math.round(writingMs), this.#stalledSeconds * 1_000);
    this.stallMs = stallMs < SYNC_MS_MIN ? 0 : stallMs;
    const hasSmallWrite = this.#fastestMs !== undefined;
    // Entries pile up behind a slow write, so that all writes may be large. Those can show that a
    // disk is slow, but not that it is fast, since its bytes may have taken no time.
    const isSlowByLarge = !hasSmallWrite && (this.#excessMs ?? 0) >= SYNC_MS_MIN;
    if (isSlowByLarge) this.#doubtSeconds = DOUBT_SECONDS;
    const fastestMs = isSlowByLarge ? this.#excessMs : this.#fastestMs;
    this.#fastestMs = undefined;
    this.#excessMs = undefined;
    this.#doubtSeconds = Math.max(this.#doubtSeconds - 1, 0);
    const isExplained = isShortOfCpu && (fastestMs ?? 0) * 4 >= SYNC_MS_MIN;
    this.#seconds.push(isExplained ? undefined : fastestMs);
    this.#observedMs.push(fastestMs ?? (this.stallMs || undefined));
    for (const each of [this.#seconds, this.#observedMs])
      each.splice(0, each.length - WINDOW_SECONDS);
    const known = this.#seconds.filter((ms) => ms !== undefined).sort((a, b) => a - b);
    const median = known[(known.length - 1) >> 1];
    // A disk that takes seconds for a write cannot fill the window, so its time counts instead.
    const isEnough = known.length * Math.max((median ?? 0) / 1_000, 1) >= SECONDS_MIN;
    this.syncMs = isEnough && known.length > 1 ? this.#typicalMs(median as number) : undefined;
    return hasSmallWrite;
  }

  /**
   * A good median proves nothing beside two much slower seconds in a row. If all disks become slow
   * together, the node whose median rises first, or falls last, would otherwise be unfit. The
   * slowest second then counts instead, unless that could make this node unfit.
   */
  #typicalMs(medianMs: number): number | undefined {
    const slowMs = Math.max(SYNC_MS_MIN / 4, 2 * medianMs);
    const areSlow = this.#observedMs.flatMap((ms) => (ms === undefined ? [] : ms >= slowMs));
    const hasSlowPair = areSlow.some((isSlow, at) => isSlow && areSlow[at + 1]);
    if (medianMs >= SYNC_MS_MIN || !hasSlowPair) return Math.round(medianMs);
    const slowestMs = Math.round(Math.max(...this.#observedMs.map((ms) => ms ?? 0)));
    return slowestMs < SYNC_MS_MIN ? slowestMs : undefined;
  }
}
