import type { NodeTransportSettings } from "./node-transport.ts";
import { REQUESTED_PING_RATES } from "./raft-codec.ts";

/**
 * A node stops requesting regular pings from a peer once it has not needed them (see `need`) for
 * this many ping intervals.
 */
const CALM_PINGS = 10;
/**
 * On an idle link, the peer's ping counts as missed if it is late by this fraction of the idle ping
 * interval (`restPingMs`).
 */
const LATE_SHARE_MAX = 0.25;

/**
 * Negotiates whether the link to a peer may rest, which means that both nodes ping only every
 * `restPingMs`.
 *
 * Each ping states whether its sender needs regular pings. The link rests once both nodes have
 * stated that they do not. Older versions, which do not state this, get every ping.
 */
export class IdlePingNegotiation {
  readonly #settings: Pick<NodeTransportSettings, "pingMs" | "restPingMs">;
  readonly #onEnd: () => void;
  #neededUntilMs = 0;
  #isOwnSideIdle = false;
  #isPeerIdle = false;
  #pingedAtMs = 0;

  /** @param onEnd called when either node resumes regular pings */
  constructor(settings: Pick<NodeTransportSettings, "pingMs" | "restPingMs">, onEnd: () => void) {
    this.#settings = settings;
    this.#onEnd = onEnd;
  }

  /** True while neither node sends regular pings. */
  get isResting(): boolean {
    return this.#isOwnSideIdle && this.#isPeerIdle;
  }

  /** Records that this node needs regular pings for the next `CALM_PINGS` ping intervals. */
  need(nowMs: number): void {
    this.#neededUntilMs = nowMs + CALM_PINGS * this.#settings.pingMs;
  }

  /** True if this node needs regular pings. */
  isNeeded(nowMs: number): boolean {
    return nowMs < this.#neededUntilMs;
  }

  /** True if a ping should be sent in this tick. */
  isPingDue(nowMs: number): boolean {
    const isRestOver = nowMs - this.#pingedAtMs >= this.#settings.restPingMs;
    return !this.isResting || this.isNeeded(nowMs) || isRestOver;
  }

  /**
   * True if this node should reply to a ping on an idle link, which it does at most once per ping
   * interval. The reply reminds the peer that this node needs no regular pings, and saves the peer
   * from pinging again soon.
   */
  isAnswerDue(nowMs: number): boolean {
    return this.isResting && nowMs - this.#pingedAtMs >= this.#settings.pingMs;
  }

  /** True if the peer on an idle link has missed its ping, given the time of its last message. */
  isOverdue(nowMs: number, heardAtMs: number): boolean {
    const silenceMsMax = this.#settings.restPingMs * (1 + LATE_SHARE_MAX);
    return this.isResting && nowMs - heardAtMs > silenceMsMax;
  }

  /**
   * Records that a ping is being sent. Returns the `REQUESTED_PING_RATES` value for that ping,
   * which tells the peer whether this node needs regular pings.
   */
  tell(nowMs: number): number {
    this.#pingedAtMs = nowMs;
    const isOwnSideIdle = !this.isNeeded(nowMs);
    // When this node resumes regular pings, forget that the peer had declared itself idle, since
    // the peer may have failed since then.
    const isWaking = this.isResting && !isOwnSideIdle;
    this.#change(isOwnSideIdle, this.#isPeerIdle && !isWaking);
    return isOwnSideIdle ? REQUESTED_PING_RATES.rest : REQUESTED_PING_RATES.pings;
  }

  /** Records whether the peer needs regular pings, as stated in the ping that it just sent. */
  hear(need: number): void {
    this.#change(this.#isOwnSideIdle, need === REQUESTED_PING_RATES.rest);
  }

  /**
   * Resumes regular pings after a connection was lost or established, until both nodes state their
   * needs again.
   */
  reset(): void {
    this.#change(false, false);
  }

  #change(isOwnSideIdle: boolean, isPeerIdle: boolean): void {
    const wasResting = this.isResting;
    this.#isOwnSideIdle = isOwnSideIdle;
    this.#isPeerIdle = isPeerIdle;
    if (wasResting && !this.isResting) this.#onEnd();
  }
}
