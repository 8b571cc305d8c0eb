/** An echo waits in queues on both sides, so it gets this many times the limit. */
const ECHO_FACTOR = 2;
/** Longest patience, in multiples of the limit. */
const PATIENCE_MAX = 8;
/** Patience while a delay is expected. */
const DELAYED_PATIENCE = 3;
/** After that long without another mistake patience is halved. */
const CALM_MS = 60_000;
/** After this share of the limit others are to look at the peer, too. */
const DOUBT_SHARE = 0.5;

/**
 * Watches one peer for silence, in both directions.
 *
 * Hearing from the peer proves its direction; that it echoes what was sent to it proves the other.
 * The peer itself notices that first and says so by closing, unless that does not arrive either.
 *
 * On machines that are too busy, peers that are well fall silent for a while. Each mistake doubles
 * the patience, since moving what the peer led would only add to the work.
 */
export class FailureDetector {
  readonly #silenceMs: number;
  #heardAtMs = 0;
  #echoedAtMs = 0;
  #patience = 1;
  #mistakenAtMs = 0;
  #lenientUntilMs = 0;
  #delayedUntilMs = 0;

  /** @param silenceMs milliseconds without a sign of life after which the peer is silent */
  constructor(silenceMs: number) {
    this.#silenceMs = silenceMs;
  }

  /** Starts over: both directions work as of now. */
  restart(nowMs: number): void {
    this.#heardAtMs = nowMs;
    this.#echoedAtMs = nowMs;
  }

  /** Has the longest patience with a peer that is heard for the last time before then. */
  beLenient(untilMs: number): void {
    this.#lenientUntilMs = untilMs;
  }

  /** The same with less patience, for a peer that may lead partitions. */
  expectDelay(untilMs: number): void {
    this.#delayedUntilMs = Math.max(this.#delayedUntilMs, untilMs);
  }

  /** When something came from the peer last, or the detector started over. */
  get heardAtMs(): number {
    return this.#heardAtMs;
  }

  /** Something came from the peer. */
  hear(nowMs: number): void {
    this.#heardAtMs = nowMs;
  }

  /** The peer has received what was sent at a time of this node's clock. */
  echo(sentAtMs: number): void {
    this.#echoedAtMs = Math.max(this.#echoedAtMs, sentAtMs);
  }

  /** Leaves time out of account in which this node itself did not run. */
  excuse(pauseMs: number): void {
    this.#heardAtMs += pauseMs;
    this.#echoedAtMs += pauseMs;
  }

  /** The peer was taken for silent, and was only slow. */
  regret(nowMs: number): void {
    this.#patience = Math.min(this.#patience * 2, PATIENCE_MAX);
    this.#mistakenAtMs = nowMs;
  }

  /** Last moment at which the peer is not silent yet, if nothing more comes. */
  get patienceEndsAtMs(): number {
    const isLenient = this.#heardAtMs < this.#lenientUntilMs;
    const least = this.#heardAtMs < this.#delayedUntilMs ? DELAYED_PATIENCE : 1;
    return this.#endAtMs(isLenient ? PATIENCE_MAX : Math.max(this.#patience, least));
  }

  /** Last moment at which nothing is unusual yet. */
  get doubtBeginsAtMs(): number {
    return this.#endAtMs(this.#patience * DOUBT_SHARE);
  }

  /** Since when the silence of a peer counts that others begin to doubt. */
  doubtedSinceMs(nowMs: number): number {
    return Math.max(this.#heardAtMs, nowMs - this.#silenceMs * DOUBT_SHARE);
  }

  /** True when one direction has been silent for too long. */
  isSilent(nowMs: number): boolean {
    if (this.#patience > 1 && nowMs - this.#mistakenAtMs > CALM_MS) {
      this.#patience /= 2;
      this.#mistakenAtMs = nowMs;
    }
    return nowMs > this.patienceEndsAtMs;
  }

  #endAtMs(patience: number): number {
    const silenceMs = this.#silenceMs * patience;
    return Math.min(this.#heardAtMs + silenceMs, this.#echoedAtMs + silenceMs * ECHO_FACTOR);
  }
}
