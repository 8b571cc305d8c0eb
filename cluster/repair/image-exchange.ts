import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import { errorMessage } from "#base/error-message";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import { createMessage, EMPTY_BYTES } from "#raft";
import type { IncomingSnapshot, NodeTransport } from "#transport";
import type { MultiRaft } from "../multiraft/multi-raft.ts";
import type { Replica } from "../multiraft/replica.ts";
import { snapshotRefusedError } from "../multiraft/snapshot-staging.ts";

export interface ImageExchangeOptions {
  readonly multiRaft: MultiRaft;
  readonly transport: NodeTransport;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  /** Returns the other replicas of a group that may have its state. */
  sourcesOf(replica: Replica): readonly ImageSource[];
}

export interface ImageSource {
  readonly nodeId: number;
  readonly replicaId: number;
}

interface ImageRequest {
  readonly group: number;
  /** The replica that is to send its image. */
  readonly replicaId: number;
  /** The log of the requester cannot continue from an earlier index. */
  readonly indexMin: number;
  /** True if the replica is only to read its image, which shows that it could send it. */
  readonly isTrial?: boolean;
}

/** A replica that has its log, and waits for an image of its state. */
interface WaitingReplica {
  readonly replica: Replica;
  isReceiving: boolean;
  hasImage: boolean;
}

const SEND_IMAGE_SERVICE = "cluster.send-image";
/**
 * A requested image is addressed to no replica. One that arrives late is therefore refused, and not
 * mistaken for the message of a leader.
 */
export const NO_REPLICA = 0;
/** A request lasts as long as its transfer. After this time the requester only renews it. */
const REQUEST_MS = 30_000;
/** A source that has not read its image after this many requests may hang, so the next is asked. */
const TRIAL_REQUESTS_MAX = 60;
const RETRY_MS = 1_000;
const APPLIED_POLL_MS = 10;

/**
 * Gets images for the replicas of this node that have lost their state, and sends such images to
 * other nodes.
 *
 * An image holds only committed entries, so any replica can send it, and no leader or majority is
 * needed. The receiver keeps its term, its vote and the entries after the image: it forgets nothing
 * that it has promised. It takes no part in its group while it waits.
 */
export class ImageExchange {
  readonly #options: ImageExchangeOptions;
  readonly #waiting = new Map<number, WaitingReplica>();
  /** The transfers to other nodes, by group and node. */
  readonly #sending = new Map<string, Promise<void>>();

  constructor(options: ImageExchangeOptions) {
    this.#options = options;
    options.transport.register(SEND_IMAGE_SERVICE, async (payload, fromNode) => {
      const request = decodeJson<ImageRequest>(payload);
      const key = `${request.group}/${fromNode}/${request.isTrial}`;
      const sent =
        this.#sending.get(key) ??
        this.#send(request, fromNode).finally(() => this.#sending.delete(key));
      this.#sending.set(key, sent);
      await sent;
      return encodeJson({});
    });
  }

  /** True while a group's replica on this node has no image yet. */
  isWaiting(group: number): boolean {
    return this.#waiting.get(group)?.replica.isStopped === false;
  }

  /** True while an image for one of this node's replicas is arriving. */
  isReceiving(group: number): boolean {
    return this.#waiting.get(group)?.isReceiving === true;
  }

  /**
   * Asks the other replicas in turn. Resolves with true once an image is staged and the log
   * continues from it, and with false if the replica stops first.
   */
  async fetch(replica: Replica): Promise<boolean> {
    const { transport, scheduler, logger, sourcesOf } = this.#options;
    const { group } = replica;
    const waiting: WaitingReplica = { replica, isReceiving: false, hasImage: false };
    this.#waiting.set(group, waiting);
    for (let turn = group; !waiting.hasImage && !replica.isStopped;) {
      const sources = sourcesOf(replica);
      const source = sources[turn % sources.length];
      try {
        if (source === undefined) throw snapshotRefusedError(group, "no other replica is known");
        const { nodeId, replicaId } = source;
        await requestImage(transport, nodeId, { group, replicaId, indexMin: indexMinOf(replica) });
      } catch (error) {
        if (isTimeout(error) && waiting.isReceiving) continue;
        logger.debug("Could not fetch a snapshot for store repair", {
          group,
          ...source,
          error: errorMessage(error),
        });
        turn++;
        if (!waiting.hasImage && !replica.isStopped) await sleep(scheduler, RETRY_MS);
      }
    }
    if (this.#waiting.get(group) === waiting) this.#waiting.delete(group);
    return !replica.isStopped;
  }

  /** Returns another node that has just read a whole image for this replica, if there is one. */
  findSource(replica: Replica): Promise<number | undefined> {
    const wanted = { group: replica.group, indexMin: indexMinOf(replica) };
    return findImageSource(this.#options, wanted, this.#options.sourcesOf(replica));
  }

  /** Stages a requested image, and makes the replica's log continue from it. */
  async receive({ group, message: { snapshot }, chunks }: IncomingSnapshot): Promise<void> {
    const { multiRaft } = this.#options;
    const waiting = this.#waiting.get(group);
    if (waiting === undefined || waiting.isReceiving || waiting.hasImage) {
      throw snapshotRefusedError(group, "no image is needed");
    }
    const { replica } = waiting;
    if (snapshot === undefined || snapshot.index < indexMinOf(replica)) {
      throw snapshotRefusedError(group, "the image is too old");
    }
    waiting.isReceiving = true;
    try {
      await multiRaft.staging.stage({ group, index: snapshot.index }, chunks, replica);
      if (replica.isStopped) throw snapshotRefusedError(group, "the replica does not run");
      await multiRaft.continueBehind(replica, snapshot);
      waiting.hasImage = true;
    } finally {
      waiting.isReceiving = false;
    }
  }

  /** Resolves when no image is open. Call it after closing the connections. */
  async whenImagesClosed(): Promise<void> {
    await Promise.allSettled(this.#sending.values());
  }

  async #send(request: ImageRequest, nodeId: number): Promise<void> {
    const { group, replicaId, indexMin, isTrial } = request;
    const { multiRaft, transport, scheduler, logger } = this.#options;
    const replica = multiRaft.replica(group);
    const snapshots = replica?.replicaId === replicaId ? replica.snapshots : undefined;
    if (replica === undefined || snapshots === undefined || replica.status().isRestoring) {
      throw snapshotRefusedError(group, "the replica does not run");
    }
    if (replica.appliedIndex < indexMin) throw snapshotRefusedError(group, "the replica is behind");
    const source = await snapshots.open();
    try {
      if (isTrial) {
        for await (const _ of source.chunks()) {
          if (replica.isStopped) throw snapshotRefusedError(group, "the replica does not run");
        }
        return;
      }
      const { index } = source;
      // The image may include a batch that the state machine has not yet reported as applied.
      while (replica.appliedIndex < index && !replica.isStopped) {
        await sleep(scheduler, APPLIED_POLL_MS);
      }
      const term = replica.isStopped ? undefined : replica.log.term(index);
      if (typeof term !== "number") throw snapshotRefusedError(group, "the log has moved on");
      const snapshot = {
        index,
        term,
        confState: replica.log.confStateAt(index),
        data: EMPTY_BYTES,
      };
      const message = { ...createMessage("snapshot", NO_REPLICA), from: replicaId, snapshot };
      logger.info("Sending a snapshot to a peer for store repair", { group, nodeId, index });
      await transport.sendSnapshot({ nodeId, group, message }, source.chunks());
    } finally {
      await source.close();
    }
  }
}

/** Asks each source in turn to read a whole image, and returns the first node that has. */
export async function findImageSource(
  { transport, logger }: Pick<ImageExchangeOptions, "transport" | "logger">,
  { group, indexMin }: Pick<ImageRequest, "group" | "indexMin">,
  sources: readonly ImageSource[],
): Promise<number | undefined> {
  for (const { nodeId, replicaId } of sources) {
    const request = { group, replicaId, indexMin, isTrial: true };
    for (let i = 0; i < TRIAL_REQUESTS_MAX && transport.isAlive(nodeId); i++) {
      try {
        await requestImage(transport, nodeId, request);
        return nodeId;
      } catch (error) {
        if (isTimeout(error)) continue;
        logger.debug("A peer cannot send a snapshot for store repair", {
          group,
          nodeId,
          error: errorMessage(error),
        });
        break;
      }
    }
  }
  return undefined;
}

function requestImage(transport: NodeTransport, nodeId: number, request: ImageRequest) {
  const target = { nodeId, service: SEND_IMAGE_SERVICE };
  return transport.call(target, encodeJson(request), { timeoutMs: REQUEST_MS });
}

function isTimeout(error: unknown): boolean {
  return (error as { code?: string }).code === "CALL_TIMED_OUT";
}

/** An image must reach the start of the log, and the last change of members that was applied. */
export function indexMinOf({ log }: Pick<Replica, "log">): number {
  return Math.max(1, log.compacted.index, log.configurations.at(-1)?.index ?? 0);
}
