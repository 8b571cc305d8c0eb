/**
 * Tracks whether the peer of a connection is alive, and the round-trip time to it.
 *
 * Load balancers and NAT tables drop connections without notifying either side. So a quiet
 * connection is pinged before it is reused (`isTrusted`, `probe`), a quiet connection with open
 * streams is pinged periodically, and an unused connection is closed. There is one timer, whatever
 * the number of streams. A time that is set to zero disables its check.
 */

import { backgroundScheduler } from "#async/timers";
import type { ScheduledCall } from "#base/clock";
import { zeroAsInfinity } from "../or-never.ts";
import { PingDeadline, type PingDeadlineOptions, type WitnessRoutes } from "../ping-deadline.ts";
import type { TransportOptions } from "../transport-options.ts";

/**
 * Keep-alive pings are sent up to this fraction of the interval early, so that those of different
 * connections do not coincide.
 */
const JITTER = 0.2;
/** Multiples of this ratio spread consecutive connection numbers evenly over [0, 1). */
const GOLDEN_RATIO = 0.618_033_988_749_895;
/**
 * A connection may be reused without a ping until it has been quiet for this many round-trip times.
 * After that, the one round trip of a ping adds little.
 */
const TRUSTED_ROUND_TRIPS = 25;
const TRUSTED_MS_MIN = 20;
const TRUSTED_MS_MAX = 500;
/**
 * A peer with at least this round-trip time counts as distant: opening another connection is then
 * cheaper than waiting a round trip.
 */
const FAR_MS_MIN = 5;
/**
 * A ping is overdue after this time plus twice the recent ping time, since a busy peer is not a
 * dead one. Another connection is then tried.
 */
const PROBE_TIMEOUT_MS_MIN = 10;
const PROBE_TIMEOUT_MS_MAX = 1000;
/**
 * Peers that enforce a minimum interval between pings tolerate this many pings that come too early.
 */
const EARLY_PINGS_MAX = 2;
/** Weight of the latest ping in the moving average of ping times. */
const LATEST_SHARE = 0.25;

export class KeepAlive {
  /** True while the connection has open streams. The connection sets it. */
  hasStreams = false;
  /**
   * Shortest time in which the peer has responded to anything; infinite before its first response.
   */
  roundTripMs = Number.POSITIVE_INFINITY;
  /** True once a ping was acknowledged. From then on, `roundTripMs` is the network's round trip. */
  hasAnswered = false;
  /** The time at which bytes last arrived. */
  heardAtMs: number;

  readonly #nowMs: () => number;
  readonly #pingAfterMs: number;
  readonly #pingPauseMs: number;
  readonly #idleCloseMs: number;
  readonly #sendPing: (payload: Uint8Array) => void;
  readonly #onIdle: () => void;
  readonly #deadline: PingDeadline;
  readonly #payload = Buffer.alloc(8);
  #usualAnswerMs = 0;
  #check: ScheduledCall | undefined;
  /** The time at which the outstanding ping was sent. */
  #probedAtMs: number | undefined;
  #pingedAtMs = Number.NEGATIVE_INFINITY;
  /**
   * Pings sent before the minimum ping interval had passed, since the peer last sent anything on a
   * stream.
   */
  #earlyPings = 0;

  constructor(options: {
    readonly transport: TransportOptions;
    readonly serial: number;
    readonly nowMs: () => number;
    readonly sendPing: (payload: Uint8Array) => void;
    readonly onIdle: () => void;
    readonly socket: PingDeadlineOptions["socket"];
    readonly routes: WitnessRoutes;
    readonly onTimeout: PingDeadlineOptions["onMissed"];
  }) {
    const { keepAliveIntervalMs, keepAliveTimeoutMs, idleCloseMs } = options.transport;
    const early = ((options.serial * GOLDEN_RATIO) % 1) * JITTER;
    this.#pingAfterMs = zeroAsInfinity(keepAliveIntervalMs) * (1 - early);
    this.#pingPauseMs = options.transport.pingPauseMs;
    this.#idleCloseMs = zeroAsInfinity(idleCloseMs);
    this.#nowMs = options.nowMs;
    this.heardAtMs = options.nowMs();
    this.#sendPing = options.sendPing;
    this.#onIdle = options.onIdle;
    this.#deadline = new PingDeadline({
      timeoutMs: keepAliveTimeoutMs,
      nowMs: options.nowMs,
      heardAtMs: () => this.heardAtMs,
      socket: options.socket,
      ...options.routes,
      onMissed: options.onTimeout,
    });
  }

  /**
   * Starts the keep-alive and idle checks when the peer's SETTINGS frame arrives. That frame is no
   * measure of the round trip: the peer sends it unprompted, perhaps before a busy node notices
   * that it is connected.
   */
  start(connectedAtMs: number): void {
    this.#usualAnswerMs = this.heardAtMs - connectedAtMs;
    this.#checkIn(Math.min(this.#pingAfterMs, this.#idleCloseMs));
  }

  stop(): void {
    this.#check?.cancel();
    this.#deadline.stop();
  }

  /** True if the connection can be used without a ping first. */
  isTrusted(nowMs: number): boolean {
    if (!this.isProbing && !this.#mayPing(nowMs)) return true;
    // Before the first ping, a long round trip may only mean that the peer was starting up.
    const trustedMs = this.hasAnswered ? this.roundTripMs * TRUSTED_ROUND_TRIPS : 0;
    return nowMs - this.heardAtMs < clamp(trustedMs, TRUSTED_MS_MIN, TRUSTED_MS_MAX);
  }

  get isFar(): boolean {
    return this.roundTripMs >= FAR_MS_MIN;
  }

  /** True while a ping is outstanding. */
  get isProbing(): boolean {
    return this.#probedAtMs !== undefined;
  }

  /** Time to wait for the acknowledgement of `probe` before another connection is tried. */
  get probeTimeoutMs(): number {
    return Math.min(PROBE_TIMEOUT_MS_MIN + 2 * this.#usualAnswerMs, PROBE_TIMEOUT_MS_MAX);
  }

  /** True if a ping has been waiting for its acknowledgement for `probeTimeoutMs` or longer. */
  isOverdue(nowMs: number): boolean {
    return this.#probedAtMs !== undefined && nowMs - this.#probedAtMs >= this.probeTimeoutMs;
  }

  /** Sends a ping, unless one is outstanding. */
  probe(): void {
    if (this.#probedAtMs !== undefined) return;
    const nowMs = this.#nowMs();
    if (this.#isEarly(nowMs)) this.#earlyPings += 1;
    this.#pingedAtMs = nowMs;
    this.#probedAtMs = nowMs;
    this.#payload.writeUInt32BE((this.#payload.readUInt32BE(4) + 1) >>> 0, 4);
    this.#sendPing(this.#payload);
    this.#deadline.start();
  }

  /** Sends a ping whose acknowledgement is ignored, unless the peer limits pings. */
  pingWithoutDeadline(): void {
    if (this.#pingPauseMs === 0) this.#sendPing(Buffer.alloc(8));
  }

  /** Records that bytes have arrived. */
  heard(): void {
    this.heardAtMs = this.#nowMs();
  }

  /** Records that the peer sent something on a stream. */
  heardStream(): void {
    this.#earlyPings = 0;
  }

  #mayPing(nowMs: number): boolean {
    return this.#earlyPings < EARLY_PINGS_MAX || !this.#isEarly(nowMs);
  }

  /**
   * True if a ping now would violate the minimum ping interval, if one is set. Without an open
   * stream, every ping violates it.
   */
  #isEarly(nowMs: number): boolean {
    if (this.#pingPauseMs === 0) return false;
    return !this.hasStreams || nowMs - this.#pingedAtMs < this.#pingPauseMs;
  }

  /** Records a response to something that was sent at `sentAtMs`. Call `heard` first. */
  noteAnswer(sentAtMs: number): void {
    this.roundTripMs = Math.min(this.roundTripMs, this.heardAtMs - sentAtMs);
  }

  /** Handles a ping's acknowledgement. Only that of the latest ping counts. */
  onPong(payload: Buffer): void {
    if (this.#probedAtMs === undefined || !this.#payload.equals(payload)) return;
    this.hasAnswered = true;
    this.noteAnswer(this.#probedAtMs);
    const tookMs = this.heardAtMs - this.#probedAtMs;
    this.#usualAnswerMs += (tookMs - this.#usualAnswerMs) * LATEST_SHARE;
    this.#probedAtMs = undefined;
    this.#deadline.stop();
  }

  #checkIn(delayMs: number): void {
    if (delayMs === Number.POSITIVE_INFINITY) return;
    this.#check = backgroundScheduler.after(Math.ceil(delayMs), () => this.#onCheck());
  }

  #onCheck(): void {
    const nowMs = this.#nowMs();
    const quietMs = nowMs - this.heardAtMs;
    if (!this.hasStreams && quietMs >= this.#idleCloseMs) {
      this.#onIdle();
      return;
    }
    const isQuiet = this.hasStreams && quietMs >= this.#pingAfterMs;
    if (isQuiet && this.#mayPing(nowMs)) this.probe();
    const remainingMs = (limitMs: number): number =>
      quietMs < limitMs ? limitMs - quietMs : limitMs;
    this.#checkIn(Math.min(remainingMs(this.#pingAfterMs), remainingMs(this.#idleCloseMs)));
  }
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(Math.max(value, min), max);
}
