/**
 * Limits unproductive frames, which cost work but carry no data: pings, settings, empty frames,
 * frames for closed streams, and so on (RFC 9113, section 10.5).
 *
 * A peer starts with an allowance, and earns more whenever we do something that legitimately causes
 * such frames. An exhausted allowance is refilled at most once per interval. If it runs out sooner,
 * the connection is closed.
 */

import { ConnectionFault, HTTP2_ERROR } from "./protocol.ts";

/** The number of frames without data, such as pings, that a peer may always send per interval. */
const ALLOWANCE = 2000;
/** A peer can save up at most this many intervals' allowance of frames without data. */
const INTERVALS_MAX = 10;
const INTERVAL_MS = 1000;

export class FloodGuard {
  readonly #nowMs: () => number;
  readonly #perInterval: number;
  #allowance: number;
  #refilledAtMs: number;

  /**
   * @param nowMs a clock that does not go backwards; read only when the allowance is used up
   * @param perInterval unproductive frames that are always fine within a second
   */
  constructor(nowMs: () => number, perInterval = ALLOWANCE) {
    this.#perInterval = perInterval;
    this.#allowance = perInterval;
    this.#nowMs = nowMs;
    this.#refilledAtMs = nowMs();
  }

  /**
   * Allows the peer `frames` more frames that carry no data, after we did something that
   * legitimately causes them.
   */
  earn(frames: number): void {
    this.#allowance = Math.min(this.#allowance + frames, this.#perInterval * INTERVALS_MAX);
  }

  /**
   * Accounts for one unproductive frame.
   *
   * @throws ConnectionFault ENHANCE_YOUR_CALM if there were too many
   */
  spend(): void {
    this.#allowance -= 1;
    if (this.#allowance >= 0) return;
    const nowMs = this.#nowMs();
    if (nowMs - this.#refilledAtMs < INTERVAL_MS) {
      throw new ConnectionFault(
        HTTP2_ERROR.ENHANCE_YOUR_CALM,
        `Peer sent more than ${this.#perInterval} unproductive frames in ${INTERVAL_MS} ms`,
      );
    }
    this.#refilledAtMs = nowMs;
    this.#allowance = this.#perInterval;
  }
}
