import type { Message } from "#raft";

/** Handles a Raft message that another node has sent to this node. */
export type RaftMessageHandler = (group: number, message: Message, fromNode: number) => void;

/**
 * Carries Raft messages between nodes, in order per peer and batched per turn of the event loop.
 *
 * Messages may be dropped silently at any time, and Raft recovers from that. The transport does not
 * acknowledge them. Messages with a snapshot go through `SnapshotTransport`.
 */
export interface RaftTransport {
  /** Queues a message for the node. The data of its entries must never change afterwards. */
  send(nodeId: number, group: number, message: Message): void;
  /** Sets the handler of incoming messages. Call it once, before the first message arrives. */
  onMessage(handler: RaftMessageHandler): void;
  /**
   * Sends the queued messages immediately, instead of at the end of the event loop turn.
   *
   * Call it once per turn, after the last group has queued its messages.
   */
  flush?(): void;
}
