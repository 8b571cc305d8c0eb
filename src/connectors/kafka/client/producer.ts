import { type CompressionAlgorithmValue, type MessageRecord, murmur2 } from "@platformatic/kafka";
import { sleep } from "#async/sleep";
import { ServerError } from "#core/errors/index";
import type { KafkaMessage } from "../sender-types.ts";
import { type KafkaClient, leaderOf, type TopicMetadata } from "./brokers.ts";
import { brokerErrorNameOf, describeKafkaFailure } from "./failure.ts";

const ALL_REPLICAS = -1;
const REPLICATION_TIMEOUT_MS = 15_000;
/**
 * Maximum size of a batch: half of the brokers' default limit. A larger message is sent in a batch
 * by itself.
 */
const BATCH_BYTES_MAX = 512 * 1024;
/** The maximum overhead of a record, beyond its contents. */
const RECORD_BYTES = 32;
const TOPIC_AGE_MAX_MS = 60_000;
const TOPICS_KEPT_MAX = 1_000;
/**
 * Errors that are safe to retry: the broker has written nothing, and a new leader is usually known
 * soon.
 */
const MOVED = /^(NOT_LEADER_OR_FOLLOWER|LEADER_NOT_AVAILABLE|UNKNOWN_TOPIC_OR_PARTITION)$/;
const RETRY_DELAYS_MS = [100, 400, 1_500];
const REFUSED =
  /^(MESSAGE_TOO_LARGE|RECORD_LIST_TOO_LARGE|INVALID_RECORD|INVALID_TOPIC_EXCEPTION)$/;

/** Writes messages to the topics of one cluster. */
export class Producer {
  readonly #brokers: KafkaClient;
  readonly #compression: CompressionAlgorithmValue;
  readonly #topics = new Map<string, { readonly topic: TopicMetadata; readonly atMs: number }>();
  #sends = 0;

  constructor(brokers: KafkaClient, compression: CompressionAlgorithmValue = "none") {
    this.#brokers = brokers;
    this.#compression = compression;
  }

  /**
   * Resolves when all in-sync replicas have the messages.
   *
   * @throws ServerError `KAFKA_MESSAGE_REFUSED`
   */
  async send(name: string, messages: readonly KafkaMessage[]): Promise<void> {
    try {
      const count = (await this.#describe(name)).leaders.length;
      const forKeyless = this.#sends++ % count;
      const records = messages.map((message) => {
        const record = recordOf(name, message);
        const { key } = record;
        return { ...record, partition: key ? (murmur2(key) & 0x7fff_ffff) % count : forKeyless };
      });
      const byPartition = Map.groupBy(records, ({ partition }) => partition);
      // Wait for all partitions even after a failure, so that no write of this call can arrive
      // after the caller's retry.
      const results = await Promise.allSettled(
        [...byPartition].map(([partition, own]) => this.#sendInOrder(name, partition, own)),
      );
      for (const result of results) if (result.status === "rejected") throw result.reason;
    } catch (error) {
      this.#topics.delete(name);
      if (!REFUSED.test(brokerErrorNameOf(error) ?? "")) throw error;
      const text = `The topic '${name}' refuses a message: ${describeKafkaFailure(error)}`;
      throw new ServerError("KAFKA_MESSAGE_REFUSED", text, { cause: error });
    }
  }

  async #sendInOrder(name: string, partition: number, records: MessageRecord[]): Promise<void> {
    let batch: MessageRecord[] = [];
    let bytes = 0;
    for (const record of records) {
      const size = sizeOf(record);
      if (batch.length > 0 && bytes + size > BATCH_BYTES_MAX) {
        await this.#sendBatch(name, partition, batch);
        [batch, bytes] = [[], 0];
      }
      batch.push(record);
      bytes += size;
    }
    await this.#sendBatch(name, partition, batch);
  }

  async #sendBatch(name: string, partition: number, batch: MessageRecord[]): Promise<void> {
    const options = { compression: this.#compression };
    for (let attempt = 0; ; attempt++) {
      try {
        const leader = leaderOf(await this.#describe(name), partition);
        const request = [ALL_REPLICAS, REPLICATION_TIMEOUT_MS, batch, options] as const;
        await this.#brokers.ask(leader, "Produce", ...request);
        return;
      } catch (error) {
        const reason = brokerErrorNameOf(error) ?? "";
        if (reason === "MESSAGE_TOO_LARGE" && batch.length > 1) {
          // The topic's size limit is below the default, so send the batch in halves.
          await this.#sendBatch(name, partition, batch.slice(0, batch.length >> 1));
          return await this.#sendBatch(name, partition, batch.slice(batch.length >> 1));
        }
        const delayMs = RETRY_DELAYS_MS[attempt];
        if (delayMs === undefined || !MOVED.test(reason)) throw error;
        this.#topics.delete(name);
        await sleep(this.#brokers.world.scheduler, delayMs);
      }
    }
  }

  async #describe(name: string): Promise<TopicMetadata> {
    const { clock } = this.#brokers.world;
    const known = this.#topics.get(name);
    if (known && clock.monotonicMs() - known.atMs < TOPIC_AGE_MAX_MS) return known.topic;
    const topic = await this.#brokers.describe(name);
    if (this.#topics.size >= TOPICS_KEPT_MAX) this.#topics.clear();
    this.#topics.set(name, { topic, atMs: clock.monotonicMs() });
    return topic;
  }
}

function recordOf(topic: string, { key, value, headers = {} }: KafkaMessage): MessageRecord {
  const named = Object.entries(headers).map(
    ([name, text]) => [bytesOf(name), bytesOf(text)] as const,
  );
  return {
    topic,
    ...(key === undefined ? {} : { key: bytesOf(key) }),
    ...(value === null ? {} : { value: bytesOf(value) }),
    headers: new Map(named),
  } as MessageRecord;
}

function bytesOf(content: Uint8Array | string): Buffer {
  if (typeof content === "string") return Buffer.from(content);
  return Buffer.from(content.buffer, content.byteOffset, content.length);
}

function sizeOf({ key, value, headers }: MessageRecord): number {
  const parts = [key, value, ...[...(headers ?? [])].flat()];
  return parts.reduce((sum, part) => sum + (part?.length ?? 0), RECORD_BYTES);
}
