import type { ByteBudget } from "#async/byte-budget";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import { IngressError } from "#runtime/submit/ingress-error";
import type { StreamReader } from "./reader.ts";
import { type FairShareOwner, FairShareTracker } from "./shares.ts";

export interface PortCapacity {
  readonly connectionsMax: number;
  /** The budget for responses that the port's clients have not read yet. */
  readonly answers: ByteBudget;
  readonly answersBytesMax: number;
}

/**
 * Readers may use this share of a port's connections. The rest stay free for links, appends, calls
 * and new readers.
 */
const CONNECTIONS_SHARE = 0.95;
/**
 * The fraction of a port's memory budget for unread responses that `holdUnread` allows stream
 * readers. Pages sent without `holdUnread` can take another half before the budget runs low.
 */
const UNREAD_SHARE = 0.25;

/** Keeps the readers of one port from taking all its connections and all its buffers. */
export class PortReaderQuotas {
  readonly #capacity: PortCapacity;
  /**
   * Connections with stream readers, for fair sharing. Each counts against the tenant and token of
   * its first reader.
   */
  readonly #connections = new FairShareTracker<ConnectionInfo>();
  readonly #readers = new Map<ConnectionInfo, Set<StreamReader>>();
  readonly #unread = new FairShareTracker<() => void>();

  constructor(capacity: PortCapacity) {
    this.#capacity = capacity;
  }

  /**
   * True while the port's memory budget for unread responses is running low. Every response with a
   * body must then be counted with `holdUnread`.
   */
  get isTight(): boolean {
    return this.#capacity.answers.isTight;
  }

  /**
   * Admits a connection for stream readers. If the port is at its connection limit, evicts the
   * readers of another connection.
   *
   * @throws IngressError if the port is full and the client already has its fair share
   */
  admitConnection(connection: ConnectionInfo, owner: FairShareOwner): void {
    const countMax = Math.max(1, Math.floor(this.#capacity.connectionsMax * CONNECTIONS_SHARE));
    if (this.#readers.size < countMax || this.#readers.has(connection)) return;
    const victim = this.#connections.findVictimFor(owner);
    if (victim === undefined) {
      const text =
        `readers of streams have all ${countMax} connections that this port gives them, and ` +
        "this one has its share. Use HTTP/2, or let the node open more files";
      throw new IngressError("TOO_MANY_REQUESTS", text, ["retry-after", "1"]);
    }
    for (const reader of this.#readers.get(victim) ?? []) reader.end();
  }

  add(reader: StreamReader): void {
    const { connection, owner } = reader.client;
    const readers = this.#readers.get(connection) ?? new Set();
    if (readers.size === 0) this.#connections.add(connection, owner);
    this.#readers.set(connection, readers.add(reader));
  }

  remove(reader: StreamReader): void {
    const { connection } = reader.client;
    const readers = this.#readers.get(connection);
    if (readers?.delete(reader) !== true || readers.size > 0) return;
    this.#readers.delete(connection);
    this.#connections.remove(connection);
  }

  /**
   * Counts bytes that a client has not read. When the port is short of memory, aborts responses of
   * the owners with the most unread bytes, so that the port need not refuse all clients.
   *
   * @returns a function that stops counting the bytes
   */
  holdUnread(owner: FairShareOwner, bytes: number, cut: () => void): () => void {
    const unread = this.#unread;
    unread.add(cut, owner, bytes);
    while (this.isTight && unread.total > this.#capacity.answersBytesMax * UNREAD_SHARE) {
      const cutLargest = unread.findLargest() as () => void;
      unread.remove(cutLargest);
      cutLargest();
    }
    return () => unread.remove(cut);
  }
}
