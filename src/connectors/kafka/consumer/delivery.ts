/**
 * Delivers the records of a Kafka partition as calls, and handles records that cannot become calls.
 */
import type { PoisonRecord, SourceContext } from "#connectors/subscriptions/source";
import type { KafkaRecord, UnreadableBatchError } from "../client/batch-reader.ts";
import type { TopicMetadata } from "../client/brokers.ts";
import { describeKafkaFailure } from "../client/failure.ts";
import { Producer } from "../client/producer.ts";
import { enumProperty, textProperty } from "../properties.ts";
import { partitionStreamName } from "./identity.ts";
import { streamRecordOf } from "./stream-record.ts";
import type { SubscriptionClient } from "./subscription-client.ts";

/** Maximum number of records in one call of `SourceContext.deliver`. */
const RECORDS_MAX = 512;
const REASON_LENGTH_MAX = 1_000;

/** The record that blocks a partition. All records before it are durable. */
export interface BlockingRecord {
  readonly offset: number;
  readonly problem: string;
}

export class RecordDeliverer {
  readonly #link: SubscriptionClient;
  readonly #intake: SourceContext;
  readonly #producer: Producer;

  constructor(link: SubscriptionClient, intake: SourceContext) {
    this.#link = link;
    this.#intake = intake;
    this.#producer = new Producer(link.brokers, enumProperty(link.properties, "compression.type"));
  }

  /**
   * Handles a batch that cannot be decoded, and so cannot go to dead letters. Pauses the
   * subscription if `stet.poison` is `stop`. Resolves with a message that says why the Kafka
   * partition is blocked.
   */
  async refuse(partition: number, { message, nextOffset }: UnreadableBatchError): Promise<string> {
    const { subscription, properties } = this.#link;
    const skip = `stet subscriptions seek ${subscription.id} ${nextOffset} --stream ${partition}`;
    const problem = `Partition ${partition} cannot be read: ${message}. "${skip}" skips it`;
    if (enumProperty(properties, "stet.poison") === "stop") await this.#intake.pause(problem);
    return problem;
  }

  /**
   * Delivers records in order, and resolves with the record that blocks the partition, if any.
   * Rejects only when the subscription stops.
   *
   * @param onProgress receives the last record up to which everything is durable
   */
  async deliver(
    { topic, partition }: { readonly topic: TopicMetadata; readonly partition: number },
    records: readonly KafkaRecord[],
    onProgress: (last: KafkaRecord) => void,
  ): Promise<BlockingRecord | undefined> {
    const origin = { subscriptionId: this.#link.subscription.id, topic: topic.name, partition };
    for (let index = 0; index < records.length;) {
      const part = records.slice(index, index + RECORDS_MAX);
      const calls = part.map((record) => streamRecordOf(record, origin));
      const poison = await this.#intake.deliver(
        partitionStreamName(this.#link.subscription, partition),
        calls,
      );
      const done = part.findLastIndex(({ offset }) => offset <= (poison?.offset ?? offset));
      const last = part[done] as KafkaRecord;
      if (poison !== undefined) {
        const problem = await this.#setAside(last, poison, origin);
        if (problem !== undefined) {
          if (done > 0) onProgress(part[done - 1] as KafkaRecord);
          return { offset: poison.offset, problem };
        }
      }
      onProgress(last);
      index += done + 1;
    }
    return undefined;
  }

  /**
   * Applies the `stet.poison` policy to a record. Resolves with the reason why the partition is
   * blocked, or with undefined if the record became a dead letter.
   */
  async #setAside(
    record: KafkaRecord,
    { code, message }: PoisonRecord,
    { topic, partition }: { readonly topic: string; readonly partition: number },
  ): Promise<string | undefined> {
    const { properties, subscription } = this.#link;
    const subject = `The record at offset ${record.offset} of partition ${partition}`;
    const problem = `${subject} cannot become a call: ${message}`;
    const policy = enumProperty(properties, "stet.poison");
    if (policy === "stop") await this.#intake.pause(problem);
    if (policy !== "dead-letter") return problem;
    if (this.#link.isDrill) return `${problem}. A drill writes no dead letters`;
    const headers = {
      ...Object.fromEntries(record.headers.map(([name, value]) => [`${name ?? ""}`, value ?? ""])),
      "stet.subscription.id": subscription.id,
      "stet.topic": topic,
      "stet.partition": String(partition),
      "stet.offset": String(record.offset),
      "stet.error.code": code,
      "stet.error.message": message.slice(0, REASON_LENGTH_MAX),
    };
    const letter = { key: record.key ?? undefined, value: record.value, headers };
    try {
      await this.#producer.send(textProperty(properties, "stet.dead.letter.topic") ?? "", [letter]);
    } catch (error) {
      return `${problem}. Its dead letter cannot be written: ${describeKafkaFailure(error)}`;
    }
    this.#intake.skipped(String(partition));
    return undefined;
  }
}
