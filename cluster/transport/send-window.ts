import type { Clock } from "#base/clock";
import { WINDOW_BYTES } from "./grpc.ts";

/** The most bytes in flight on a link. Raft has as many in flight to one follower. */
export const WIDE_WINDOW_BYTES = 16 * 1024 * 1024;
/** The stream asks for an acknowledgement whenever it has sent this much. */
const PROBE_BYTES = WINDOW_BYTES / 4;
/** A window that has grown lets bytes queue for one round trip, and for this long at most. */
const QUEUE_MS_MAX = 100;
/** A measured bandwidth is trusted for this long. */
const TRUSTED_MS = 5_000;

/** A position in the stream, and the time at which it was sent. */
interface Mark {
  readonly bytes: number;
  readonly atMs: number;
}

interface Probe {
  readonly end: Mark;
  /** The oldest probe that was in flight when this one left. */
  readonly start: Mark | undefined;
}

/**
 * Limits the bytes that a `SingleStream` has in flight. A far link needs its bandwidth times its
 * round trip. Any more would only queue in the network, where heartbeats cannot overtake them. So
 * the window grows beyond `WINDOW_BYTES` only on links that are both fast and far.
 *
 * The stream sends probes between its data, and the peer acknowledges them in order. The bytes
 * between two probes have crossed the link between the departure of the first and the
 * acknowledgement of the second, less the shortest round trip. That gives a lower bound of the
 * bandwidth within the first round trip of a transfer. A pause of either node only lowers it. The
 * receiver could not measure this, since it reads a backlog at the speed of memory.
 */
export class SendWindow {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** The probes in flight, oldest first. The window bounds their number. */
  readonly #probes: Probe[] = [];
  #windowBytes = WINDOW_BYTES;
  #measuredAtMs = 0;
  #roundTripMs = Number.POSITIVE_INFINITY;
  #sentBytes = 0;
  /** The first bytes get a probe, which measures the round trip while nothing queues. */
  #nextProbeBytes = 0;
  #acknowledgedBytes = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** The bytes that may be sent now. This is negative after the window has shrunk. */
  get freeBytes(): number {
    return this.#windowBytes - (this.#sentBytes - this.#acknowledgedBytes);
  }

  /** Counts sent bytes. Returns true if the caller has to send a probe behind them. */
  noteSent(bytes: number): boolean {
    this.#sentBytes += bytes;
    if (this.#sentBytes < this.#nextProbeBytes) return false;
    this.#nextProbeBytes = this.#sentBytes + PROBE_BYTES;
    const atMs = this.#clock.monotonicMs();
    if (atMs - this.#measuredAtMs > TRUSTED_MS) this.#windowBytes = WINDOW_BYTES;
    // Until a round trip is known, a pause would pass for distance.
    const start = Number.isFinite(this.#roundTripMs) ? this.#probes[0]?.end : undefined;
    this.#probes.push({ end: { bytes: this.#sentBytes, atMs }, start });
    return true;
  }

  /** Takes the acknowledgement of the oldest probe. */
  acknowledge(): void {
    const probe = this.#probes.shift();
    if (probe === undefined) return;
    const { start, end } = probe;
    const nowMs = this.#clock.monotonicMs();
    this.#acknowledgedBytes = end.bytes;
    this.#roundTripMs = Math.min(this.#roundTripMs, nowMs - end.atMs);
    if (start === undefined) return;
    const transferMs = Math.max(nowMs - start.atMs - this.#roundTripMs, 1);
    const targetMs = this.#roundTripMs + Math.min(this.#roundTripMs, QUEUE_MS_MAX);
    const carriedBytes = Math.floor(((end.bytes - start.bytes) / transferMs) * targetMs);
    const windowBytes = Math.min(Math.max(carriedBytes, WINDOW_BYTES), WIDE_WINDOW_BYTES);
    // A low result of a prompt probe only shows that there was little to send.
    const isLate = nowMs - end.atMs > targetMs + QUEUE_MS_MAX;
    if (windowBytes < this.#windowBytes && !isLate) return;
    this.#windowBytes = windowBytes;
    this.#measuredAtMs = nowMs;
  }
}
