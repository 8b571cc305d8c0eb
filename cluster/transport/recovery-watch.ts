/** After a long pause, a node needs up to this long to work off its backlog and connect again. */
const THAW_MS = 10_000;
/**
 * A peer counts as catching up on a backlog if it is busy for at least `busyShare` of the time
 * within `withinMs` of coming back up. Each ping that says so holds for `holdMs`.
 */
const CATCHING_UP = { busyShare: 0.9, withinMs: 60_000, holdMs: 2_500 };
/** A link has recovered from a pause once all its pings were prompt for this long. */
const STEADY_MS = 3_000;

/** The parts of a peer's ping that show how the link is doing. Times are by this node's clock. */
export interface PingEvidence {
  /** When this node sent the ping that the peer echoes. Undefined if the peer echoes none. */
  readonly echoedAtMs: number | undefined;
  readonly busyShare: number;
}

/**
 * Tells `FailureDetector` whether a peer's messages may be late because one of the two nodes is
 * recovering from a pause or a restart.
 *
 * A recovering node works off its backlog in long turns of its event loop, and may have to connect
 * again. Long turns of either node delay the pings or their echoes, so a run of prompt pings proves
 * that the recovery from a pause is over, unless the peer is fully busy. A restarted peer gives no
 * such proof, since it loads and compiles code whenever new work first reaches it.
 */
export class RecoveryWatch {
  readonly #promptMs: number;
  #thawsUntilMs = 0;
  #busyUntilMs = 0;
  #returnedAtMs = Number.NEGATIVE_INFINITY;
  #restartedAtMs = Number.NEGATIVE_INFINITY;
  #pingedAtMs = Number.NEGATIVE_INFINITY;
  #steadySinceMs = 0;

  /** @param promptMs the longest gap between prompt pings, and the greatest age of their echoes */
  constructor(promptMs: number) {
    this.#promptMs = promptMs;
  }

  /** True if a silence that begins at this time may be due to a recovery. */
  explainsSilenceAt(sinceMs: number): boolean {
    return sinceMs < Math.max(this.#thawsUntilMs, this.#busyUntilMs);
  }

  /** Records that this node was paused for so long that the peer has probably declared it down. */
  noteThaw(nowMs: number): void {
    this.#thawsUntilMs = nowMs + THAW_MS;
    this.#steadySinceMs = nowMs;
  }

  /** Records that the peer is back after a long silence, without a restart. */
  noteReturn(nowMs: number): void {
    this.#returnedAtMs = nowMs;
    this.#steadySinceMs = nowMs;
  }

  noteRestart(nowMs: number): void {
    this.#restartedAtMs = nowMs;
  }

  notePing(
    nowMs: number,
    { echoedAtMs = Number.NEGATIVE_INFINITY, busyShare }: PingEvidence,
  ): void {
    const isPrompt = nowMs - Math.min(this.#pingedAtMs, echoedAtMs) <= this.#promptMs;
    this.#pingedAtMs = nowMs;
    if (!isPrompt) this.#steadySinceMs = nowMs;
    if (busyShare >= CATCHING_UP.busyShare) {
      const backMs = nowMs - Math.max(this.#returnedAtMs, this.#restartedAtMs);
      if (backMs < CATCHING_UP.withinMs) this.#busyUntilMs = nowMs + CATCHING_UP.holdMs;
    } else if (nowMs - this.#steadySinceMs >= STEADY_MS) {
      this.#thawsUntilMs = 0;
      this.#returnedAtMs = Number.NEGATIVE_INFINITY;
    }
  }
}
