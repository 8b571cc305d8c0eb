import type { ByteBudget } from "#async/byte-budget";
import type { ConnectionFacts } from "#platform/listener/connection-facts";
import { IngressError } from "#runtime/submit/ingress-error";
import type { Reader } from "./reader.ts";
import { type ShareOwner, Shares } from "./shares.ts";

export interface PortCapacity {
  readonly connectionsMax: number;
  /** The answers that the clients of the port have not read. */
  readonly answers: ByteBudget;
  readonly answersBytesMax: number;
}

/** Readers leave the other connections to links, appends, calls and new readers. */
const CONNECTIONS_SHARE = 0.95;
/** Pages that nobody counts can fill half of the budget before it is tight. This comes on top. */
const UNREAD_SHARE = 0.25;

/** Keeps the readers of one port from taking all its connections and all its buffers. */
export class PortShares {
  readonly #capacity: PortCapacity;
  /** A connection counts for the owner of its first reader. */
  readonly #connections = new Shares<ConnectionFacts>();
  readonly #readers = new Map<ConnectionFacts, Set<Reader>>();
  readonly #unread = new Shares<() => void>();

  constructor(capacity: PortCapacity) {
    this.#capacity = capacity;
  }

  /** While it is true, every answer with contents has to be counted with `holdUnread`. */
  get isTight(): boolean {
    return this.#capacity.answers.isTight;
  }

  /** Ends the readers of another connection if need be. @throws IngressError beyond the share */
  makeRoom(connection: ConnectionFacts, owner: ShareOwner): void {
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

  add(reader: Reader): void {
    const { connection, owner } = reader.client;
    const readers = this.#readers.get(connection) ?? new Set();
    if (readers.size === 0) this.#connections.add(connection, owner);
    this.#readers.set(connection, readers.add(reader));
  }

  remove(reader: Reader): void {
    const { connection } = reader.client;
    const readers = this.#readers.get(connection);
    if (readers?.delete(reader) !== true || readers.size > 0) return;
    this.#readers.delete(connection);
    this.#connections.remove(connection);
  }

  /**
   * Counts bytes that a client has not read. When the port is short of memory, it cuts responses of
   * those who leave the most unread, before the port would refuse everybody.
   *
   * @returns a function that releases the bytes
   */
  holdUnread(owner: ShareOwner, bytes: number, cut: () => void): () => void {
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
