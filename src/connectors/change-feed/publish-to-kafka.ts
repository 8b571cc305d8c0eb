/** Publishes the changes of one partition to a Kafka topic, at least once. */

import type { KafkaMessage, KafkaSender } from "#connectors/kafka/index";
import { hasCode } from "#core/errors/index";
import { encodeFeedEvent, type FeedEvent } from "./feed-event.ts";
import {
  changeSinkAtPosition,
  type FeedPartitions,
  findChangeSink,
  LONG_POLL_MS,
} from "./feed-partitions.ts";
import type { KafkaDestination } from "./settings.ts";

export interface KafkaPublishTask {
  readonly partitions: FeedPartitions;
  readonly producer: KafkaSender;
  readonly feedId: number;
  readonly sinkName: string;
  readonly to: KafkaDestination;
}

/**
 * Waits for changes, sends one page, and stores the position. Returns the number of changes sent.
 */
export async function publishPageToKafka(
  partitionId: number,
  publication: KafkaPublishTask,
): Promise<number> {
  const { partitions, feedId, sinkName } = publication;
  const sink = findChangeSink((await partitions.read(partitionId, { feedId })).head, sinkName);
  const query = { feedId, after: sink.position, waitMs: LONG_POLL_MS };
  const { rows } = await partitions.read(partitionId, query);
  const last = rows.at(-1);
  if (last === undefined || !partitions.leads(partitionId)) return 0;
  const events = rows.flatMap((row) => partitions.open(partitionId, row) ?? []);
  if (events.length > 0) await send(events, publication);
  await partitions.move(partitionId, feedId, sink, changeSinkAtPosition(sinkName, last));
  return events.length;
}

/**
 * Sends events, and halves the batch if Kafka refuses it. A change that is too large for the topic
 * is sent without its contents, so that it does not block the others.
 */
async function send(events: readonly FeedEvent[], publication: KafkaPublishTask): Promise<void> {
  const { producer, to } = publication;
  try {
    await producer.send(to.cluster, to.topic, events.map(messageOf));
  } catch (error) {
    const [first] = events;
    if (first === undefined || !hasCode(error, "KAFKA_MESSAGE_REFUSED")) throw error;
    if (events.length === 1) {
      await producer.send(to.cluster, to.topic, [messageOf(withoutContents(first))]);
      return;
    }
    const half = Math.ceil(events.length / 2);
    await send(events.slice(0, half), publication);
    await send(events.slice(half), publication);
  }
}

function withoutContents(event: FeedEvent): FeedEvent {
  const { value, failure } = event;
  return {
    ...event,
    value: undefined,
    failure: failure && {
      code: failure.code,
      message: "",
      metadata: undefined,
      stacktrace: undefined,
    },
    omittedBytes: value?.length ?? Buffer.byteLength(failure?.message ?? ""),
  };
}

function messageOf(event: FeedEvent): KafkaMessage {
  const { id, type, scope, service, key, invocationId } = event;
  const names = [scope, service, key ?? invocationId].filter((name) => name !== undefined);
  const headers = { "stet-change-id": id, "stet-change-type": type };
  return { key: names.join("/"), value: encodeFeedEvent(event), headers };
}
