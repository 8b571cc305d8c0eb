import type { Logger } from "#base/logger";
import type { Message } from "#raft";
import type { NodePeers, SnapshotTransport } from "#transport";
import type { RaftMetrics } from "./raft-metrics.ts";
import type { Replica } from "./replica.ts";

export interface SnapshotSenderOptions {
  readonly snapshotTransport: SnapshotTransport | undefined;
  readonly peers: Pick<NodePeers, "isAlive"> | undefined;
  readonly logger: Logger;
  readonly metrics: RaftMetrics;
}

/** A queued request to send a snapshot to a follower. */
interface SnapshotJob {
  readonly replica: Replica;
  readonly message: Message;
}

/**
 * Sends snapshots, one at a time over all groups of the node.
 *
 * An image is made only when it is about to be sent, so queued snapshots hold no resources. The
 * outcome of each is reported to the core exactly once. At most one is queued per member, since the
 * core requests only one.
 */
export class SnapshotSender {
  readonly #transport: SnapshotTransport | undefined;
  readonly #isReachable: (nodeId: number) => boolean;
  readonly #logger: Logger;
  readonly #metrics: RaftMetrics;
  #waiting: SnapshotJob[] = [];
  #sending: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: SnapshotSenderOptions) {
    this.#transport = options.snapshotTransport;
    this.#isReachable = (nodeId) => options.peers?.isAlive(nodeId) ?? true;
    this.#logger = options.logger;
    this.#metrics = options.metrics;
  }

  /** Queues the snapshot that a Raft core has requested with a message of type `snapshot`. */
  push(replica: Replica, message: Message): void {
    if (this.#isClosed) return;
    this.#waiting.push({ replica, message });
    this.#sending ??= this.#sendAll();
  }

  /** Stops taking snapshots. A transfer in progress ends when the connections close. */
  stop(): void {
    this.#isClosed = true;
    this.#waiting = [];
  }

  /** Resolves when all snapshots are closed. Call it after closing the connections. */
  async ended(): Promise<void> {
    await this.#sending;
  }

  async #sendAll(): Promise<void> {
    for (let job = this.#waiting.shift(); job !== undefined; job = this.#waiting.shift()) {
      const { replica, message } = job;
      const isSent = await this.#send(job).catch((error: unknown) => {
        const { group } = replica;
        this.#logger.warn("Could not send a snapshot", { group, to: message.to, error });
        return false;
      });
      this.#metrics.onSnapshot("sent", isSent);
      replica.reportSnapshot(message, isSent);
    }
    this.#sending = undefined;
  }

  async #send({ replica, message }: SnapshotJob): Promise<boolean> {
    const nodeId = replica.nodeOf(message.to);
    const { snapshots } = replica;
    const transport = this.#transport;
    if (nodeId === undefined || transport === undefined) return false;
    if (!this.#isReachable(nodeId) || snapshots?.isWanted(message) !== true) return false;
    const { group } = replica;
    const source = await snapshots.open();
    try {
      if (this.#isClosed) return false;
      const { index } = source;
      const announced = await snapshots.announce(message, index);
      if (announced === undefined) return false;
      this.#logger.info("Sending a snapshot", { group, to: message.to, index });
      await transport.sendSnapshot({ nodeId, group, message: announced }, source.chunks());
      return true;
    } finally {
      await source.close();
    }
  }
}
