import type { InvocationId } from "#model";
import type { PartitionReply, PartitionRequest } from "#partition";
import type { IngestBatch } from "#state-machine";
import { nameOfStream } from "./source.ts";
import type { StoredSubscription } from "./subscription-registry.ts";

/** How subscriptions reach the partitions. */
export interface Partitions {
  ids(): readonly number[];
  /** Those that this node leads. */
  ledIds(): readonly number[];
  partitionOf(id: InvocationId): number;
  request(partitionId: number, request: PartitionRequest): Promise<PartitionReply>;
}

type Batch = Pick<IngestBatch, "stream" | "calls" | "floor">;

/** Sends the batches of one subscription to partitions, once each; rejects if one is not taken. */
export class ProducerLink {
  readonly #subscription: StoredSubscription;
  readonly #partitions: Partitions;

  constructor(subscription: StoredSubscription, partitions: Partitions) {
    this.#subscription = subscription;
    this.#partitions = partitions;
  }

  async send(partitionId: number, batch: Batch) {
    const { id: subscriptionId, epoch, soughtStreams } = this.#subscription;
    const generation = soughtStreams[nameOfStream(batch.stream)] ?? 0;
    const request = { kind: "ingest", subscriptionId, epoch, generation, ...batch } as const;
    const reply = await this.#partitions.request(partitionId, request);
    if (reply.kind === "ingested") return reply;
    throw new Error(
      `Partition ${partitionId} knows that the subscription was sought or deleted. ` +
        "If this lasts, as it can after a restore, seek or recreate the subscription",
    );
  }

  /** See `Intake`. */
  async highestOffset(stream: string): Promise<number | undefined> {
    const offsets = (await this.#askAll(stream)).flatMap((reply) => reply.highestOffset ?? []);
    return offsets.length === 0 ? undefined : Math.max(...offsets);
  }

  /**
   * See `Intake`. Each partition knows only how far its own calls are complete, and a restore may
   * have caught one behind the others: the lowest counts.
   */
  async resumeOffset(stream: string): Promise<number | undefined> {
    const replies = await this.#askAll(stream);
    const offsets = replies.flatMap((reply) => reply.resumeOffset ?? []);
    return offsets.length < replies.length ? undefined : Math.min(...offsets);
  }

  /** Tells all partitions that every record before an offset is durable. */
  async setFloor(stream: string, floor: number): Promise<void> {
    await this.#askAll(stream, floor);
  }

  #askAll(stream: string, floor?: number) {
    const batch = { stream, calls: [], floor };
    return Promise.all(this.#partitions.ids().map((id) => this.send(id, batch)));
  }
}
