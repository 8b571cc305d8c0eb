import type { AckedIndexLookup } from "./quorum.ts";

/** A confirmed read: once `index` is applied, state may be read on behalf of `context`. */
export interface ReadState {
  readonly index: number;
  /** The context that was passed to `readIndex`. */
  readonly context: Uint8Array;
}

/** A read that waits for a quorum to confirm the leadership. */
export interface PendingRead {
  /** The id of the requesting replica, or 0 for this replica. */
  readonly from: number;
  readonly context: Uint8Array;
  /** Commit index when the leader received the request. */
  readonly index: number;
}

const POSITION_BYTES = 8;

/**
 * The pending reads of one leadership, in the order in which the leader received them.
 *
 * Every heartbeat carries the count of reads received before it was sent, called its position. A
 * follower echoes that count, so its response confirms exactly the reads that were received
 * earlier. A retry or a duplicate counts as a new read, so an older response cannot confirm it.
 */
export class ReadOnlyQueue {
  #pending: PendingRead[] = [];
  #received = 0;
  #confirmed = 0;
  readonly #acked = new Map<number, number>();
  /** Returns the number of reads that a replica has confirmed in its heartbeat responses. */
  readonly ackedOf: AckedIndexLookup = (id) => this.#acked.get(id);

  get pendingCount(): number {
    return this.#pending.length;
  }

  /** Queues a read, and records the leader's own acknowledgement of it. */
  add(read: PendingRead, leaderId: number): void {
    this.#pending.push(read);
    this.#received += 1;
    this.#acked.set(leaderId, this.#received);
  }

  /**
   * Returns the count of reads received so far, encoded for a heartbeat, or `undefined` if no read
   * waits for confirmation.
   */
  position(): Uint8Array | undefined {
    return this.#pending.length === 0 ? undefined : encodePosition(this.#received);
  }

  /**
   * Records the count of reads that a replica has echoed in its heartbeat response. Returns false
   * if that count is invalid.
   */
  acknowledge(id: number, position: Uint8Array): boolean {
    const count = decodePosition(position);
    if (count === undefined || count > this.#received) return false;
    if (count > (this.#acked.get(id) ?? 0)) this.#acked.set(id, count);
    return true;
  }

  /** Removes and returns the pending reads that are among the first `confirmed` reads received. */
  release(confirmed: number): readonly PendingRead[] {
    const count = Math.min(confirmed, this.#received) - this.#confirmed;
    if (count <= 0) return [];
    const released = this.#pending.slice(0, count);
    this.#pending = this.#pending.slice(count);
    this.#confirmed += count;
    return released;
  }

  reset(): void {
    this.#pending = [];
    this.#received = 0;
    this.#confirmed = 0;
    this.#acked.clear();
  }
}

function encodePosition(count: number): Uint8Array {
  const bytes = new Uint8Array(POSITION_BYTES);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(count), true);
  return bytes;
}

function decodePosition(bytes: Uint8Array): number | undefined {
  if (bytes.length !== POSITION_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return Number(view.getBigUint64(0, true));
}
