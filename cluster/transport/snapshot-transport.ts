import type { Message } from "#raft";

/** The destination of a snapshot, and the Raft message that announces it. */
export interface SnapshotTarget {
  readonly nodeId: number;
  readonly group: number;
  /**
   * The Raft message of type `snapshot`. Its data is small, because the image is sent in chunks.
   */
  readonly message: Message;
}

/** A snapshot that another node sends. */
export interface IncomingSnapshot {
  readonly fromNode: number;
  readonly group: number;
  readonly message: Message;
  /**
   * The image, in pieces of up to 256 KiB. It can be read once, and slow reading slows down the
   * sender.
   *
   * The iterator ends only after the image's length and checksum were verified. It throws
   * `SNAPSHOT_ABORTED` if the connection is lost, the sender gives up, nothing arrives for 30 s or
   * the checksum differs.
   */
  readonly chunks: AsyncIterable<Uint8Array>;
}

/**
 * Stores one incoming snapshot, and resolves when it is durable. An error is passed to the sender.
 *
 * At most two handlers run concurrently for direct connections, and one more for relayed snapshots.
 * Further senders wait.
 */
export type SnapshotHandler = (snapshot: IncomingSnapshot) => Promise<void>;

/** Carries images of state machines between nodes; Raft messages never wait behind them. */
export interface SnapshotTransport {
  /**
   * Sends a snapshot, and resolves when the receiver's handler has finished.
   *
   * A node sends one snapshot at a time, and queues the rest in order. Iteration of `chunks` starts
   * only when the transfer does, and never if the wait fails. If the transfer fails after that, the
   * iterator is closed with `return`.
   * @param chunks pieces of any size. A piece is not changed, and not kept after the next is
   *   requested.
   * @throws ClusterError `NODE_UNREACHABLE`, `SNAPSHOT_ABORTED`, or the error of the handler or of
   *   `chunks`
   */
  sendSnapshot(target: SnapshotTarget, chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** Sets the handler of incoming snapshots. Call it once, before the first snapshot arrives. */
  onSnapshot(handler: SnapshotHandler): void;
}
