import type { InvocationId } from "#core/model/index";
import { type IngestBatch, LIST_SOURCE_STREAMS } from "#core/state-machine/index";
import type { PartitionReply, PartitionRequest } from "#runtime/partition/index";
import {
  displayNameOfStream,
  type ProgressQueries,
  type SourceStreamPosition,
  type StreamProgress,
} from "./source.ts";
import type { StoredSubscription } from "./subscription-registry.ts";

/** The interface through which subscriptions reach the partitions. */
export interface PartitionAccess {
  ids(): readonly number[];
  /** Returns the ids of the partitions that this node leads. */
  ledIds(): readonly number[];
  /** Returns the data format version that the cluster has enabled. */
  format(): number;
  partitionOf(id: InvocationId): number;
  request(partitionId: number, request: PartitionRequest): Promise<PartitionReply>;
}

type Batch = Pick<IngestBatch, "stream" | "calls" | "floor" | "landmark">;

/**
 * Sends one subscription's batches to partitions, without retries. A send rejects if the partition
 * does not accept the batch.
 */
export class PartitionBatchSender implements ProgressQueries {
  readonly #subscription: StoredSubscription;
  readonly #partitions: PartitionAccess;

  constructor(subscription: StoredSubscription, partitions: PartitionAccess) {
    this.#subscription = subscription;
    this.#partitions = partitions;
  }

  async send(partitionId: number, batch: Batch) {
    const { id: subscriptionId, epoch, soughtStreams } = this.#subscription;
    const generation = soughtStreams[displayNameOfStream(batch.stream)] ?? 0;
    const request = { kind: "ingest", subscriptionId, epoch, generation, ...batch } as const;
    const reply = await this.#partitions.request(partitionId, request);
    if (reply.kind === "ingested") return reply;
    throw new Error(
      `Partition ${partitionId} knows that the subscription was sought or deleted. ` +
        "If this lasts, as it can after a restore, seek or recreate the subscription",
    );
  }

  /**
   * Queries all partitions for a source stream's progress, and merges the replies. The lowest
   * resume offset wins: each partition knows only its own calls, and after a restore one may be
   * behind the others.
   */
  async standing(stream: string): Promise<StreamProgress> {
    const replies = await this.#askAll(stream);
    const resumed = replies.flatMap((reply) => reply.resumeOffset ?? []);
    const taken = replies.flatMap((reply) => reply.highestOffset ?? []);
    return {
      resumeOffset: resumed.length < replies.length ? undefined : Math.min(...resumed),
      highestOffset: taken.length === 0 ? undefined : Math.max(...taken),
      fingerprints: [...new Set(replies.flatMap((reply) => reply.landmark ?? []))],
    };
  }

  async streams(): Promise<readonly string[] | undefined> {
    const lists = (await this.#askAll(LIST_SOURCE_STREAMS)).map((reply) => reply.streams);
    if (lists.every((list) => list === undefined)) return undefined;
    return [...new Set(lists.flatMap((list) => list ?? []))];
  }

  format(): number {
    return this.#partitions.format();
  }

  /** Notifies all partitions that every record before an offset is durable. */
  async setLowWatermark(stream: string, position: SourceStreamPosition): Promise<void> {
    await this.#askAll(stream, position);
  }

  #askAll(stream: string, position?: SourceStreamPosition) {
    const batch = { stream, calls: [], floor: position?.offset, landmark: position?.fingerprint };
    return Promise.all(this.#partitions.ids().map((id) => this.send(id, batch)));
  }
}
