import type { ReceivedPing } from "#transport";
import { LINK_WINDOW_SECONDS } from "./judge-fitness.ts";

/** A ping is late if it takes this much longer than the link's best. TCP resends after 200 ms. */
const LATE_MS = 150;
/** Pings are overdue if the newest echoed one is this much older than a round trip. */
const OVERDUE_MS = 1_200;
/** The best round trip is forgotten at this rate, so that a longer route becomes the normal one. */
const BEST_RTT_MS_PER_SECOND = 0.5;
/** A link that carries this much in a second is not thin. Its pings wait behind the data. */
const LOADED_BYTES = 128 * 1024;
/** Load explains late pings for this many seconds before and after it was seen. */
const LOAD_SECONDS = { before: 2, after: 4 } as const;
/** A shorter pause causes no gap, which lasts two ping intervals. */
const PAUSE_MS_MIN = 250;
/** The first pings after a rest echo old ones, so none is overdue for this many seconds. */
const WAKING_SECONDS = 3;
/** Only this many of an outage's last seconds count, so that a single cut is no bad link. */
const OUTAGE_SECONDS_MAX = 2;
const WINDOW_MASK = 2 ** LINK_WINDOW_SECONDS - 1;

/**
 * Measures the link to one peer by the seconds in which a ping was late or the link stood still.
 * A ping is compared with the link's own best round trip, so distance alone is no fault. Any load
 * explains a late ping, but only a pause of one end explains a gap: a full link keeps delivering.
 * `FitnessMonitor` calls `endSecond` every second.
 */
export class LinkMeter {
  /** The best recent round trip. It is infinite before the first one. */
  bestRttMs = Number.POSITIVE_INFINITY;
  /** One bit for each second of the window. The lowest is the current second. */
  #late = 0;
  /** The same for the seconds with a gap or a lost connection. */
  #gaps = 0;
  #secondsSincePing = 0;
  #excusedSeconds = 0;
  #pausedSeconds = 0;
  #crowdedSeconds = 0;
  #restSeconds = 0;
  #echoedAtMs = Number.POSITIVE_INFINITY;
  #bytesRead = 0;
  #bytesInSecond = 0;

  get lateSeconds(): number {
    return countBits(this.#late | this.#gaps);
  }

  /**
   * Like `lateSeconds`, without the gaps since the last ping. Only the next ping tells whether the
   * peer did not run, or had the same gap on its other links.
   */
  get confirmedSeconds(): number {
    const open = this.#gaps & ~secondsBefore(this.#secondsSincePing);
    return countBits((this.#late | this.#gaps) & ~open);
  }

  /** True if the peer has just sent a lot, which the peer learns from `Vitals.isLoaded`. */
  get isCrowded(): boolean {
    return this.#crowdedSeconds > 0;
  }

  notePing({ vitals, rttMs, echoedAtMs, bytesRead }: ReceivedPing): void {
    this.#bytesInSecond += Math.max(bytesRead - this.#bytesRead, 0);
    this.#bytesRead = bytesRead;
    if (this.#bytesInSecond >= LOADED_BYTES) this.#crowdedSeconds = LOAD_SECONDS.before;
    // A node without vitals does not say when it is loaded.
    if (this.isCrowded || vitals?.isLoaded !== false) this.excuse();
    this.excusePause(vitals?.pausedMs ?? Number.POSITIVE_INFINITY);
    this.#countOutage();
    this.#secondsSincePing = 0;
    if (rttMs === undefined || echoedAtMs === undefined) return;
    this.#echoedAtMs = echoedAtMs;
    this.bestRttMs = Math.min(this.bestRttMs, rttMs);
    if (rttMs - this.bestRttMs >= LATE_MS) this.#noteLate();
  }

  /** Counts this second if pings are stuck. On a full link, data keeps arriving without them. */
  expectEcho(nowMs: number): void {
    if (this.#restSeconds > 0) return;
    if (nowMs - this.#echoedAtMs > OVERDUE_MS + this.bestRttMs) this.#noteLate();
  }

  noteRest(): void {
    this.#restSeconds = WAKING_SECONDS;
  }

  noteGap(): void {
    if (this.#pausedSeconds === 0) this.#gaps |= 1;
  }

  /** Discounts a time since the last ping, and the next gaps, because one end did not run. */
  excusePause(pauseMs: number): void {
    if (pauseMs < PAUSE_MS_MIN) return;
    this.#pausedSeconds = 2;
    const kept = secondsBefore(
      Math.min(this.#secondsSincePing, Math.ceil(pauseMs / 1_000) + 1) + 1,
    );
    this.#gaps &= kept;
    this.#late &= kept;
  }

  /** Discounts the seconds around now, because one end of the link is loaded. */
  excuse(): void {
    this.#excusedSeconds = LOAD_SECONDS.after;
    this.#late &= secondsBefore(LOAD_SECONDS.before + 1);
  }

  endSecond(): void {
    this.#late = (this.#late << 1) & WINDOW_MASK;
    this.#gaps = (this.#gaps << 1) & WINDOW_MASK;
    this.#secondsSincePing++;
    this.#pausedSeconds = Math.max(this.#pausedSeconds - 1, 0);
    this.#excusedSeconds = Math.max(this.#excusedSeconds - 1, 0);
    this.#crowdedSeconds = Math.max(this.#crowdedSeconds - 1, 0);
    this.#restSeconds = Math.max(this.#restSeconds - 1, 0);
    this.#bytesInSecond = 0;
    this.bestRttMs += BEST_RTT_MS_PER_SECOND;
  }

  /** Nobody notes gaps while the peer counts as down, so the ping that ends them does. */
  #countOutage(): void {
    const hasGap = (this.#gaps & ~secondsBefore(this.#secondsSincePing)) !== 0;
    if (!hasGap || this.#pausedSeconds > 0) return;
    this.#gaps |= ~secondsBefore(Math.min(this.#secondsSincePing, OUTAGE_SECONDS_MAX));
  }

  #noteLate(): void {
    if (this.#excusedSeconds === 0) this.#late |= 1;
  }
}

/** Returns the mask of all seconds but the latest `count`. */
function secondsBefore(count: number): number {
  return -1 << Math.min(count, LINK_WINDOW_SECONDS);
}

function countBits(mask: number): number {
  let count = 0;
  for (let bits = mask; bits !== 0; bits &= bits - 1) count++;
  return count;
}
