/** Connects subscriptions to the metrics of the node. */
import type {
  RunningSubscription,
  RunningSubscriptionOptions,
} from "#connectors/subscriptions/running-subscription";
import type { StreamStatus, Subscription } from "#connectors/subscriptions/source";
import type { Metrics } from "#platform/telemetry/index";

/**
 * Returns the metric labels of a source stream, such as a Kafka partition, or undefined if the
 * metric does not cover that kind of source.
 */
type Labels = (subscription: Subscription, stream: string) => string[] | undefined;

const byStream: Labels = ({ id }, stream) => [id, stream];

const byTopic: Labels = ({ id, source }, stream) =>
  source.startsWith("kafka:") ? [id, source.slice(source.lastIndexOf("/") + 1), stream] : undefined;

export function createSourceRecordCounter({
  subscriptions,
}: Metrics): RunningSubscriptionOptions["count"] {
  return (subscription, stream, outcome, count) => {
    subscriptions.records.with(subscription.id, stream, outcome).add(count);
    const labels = outcome === "called" ? byTopic(subscription, stream) : undefined;
    if (labels !== undefined) subscriptions.kafkaRecords.with(...labels).add(count);
  };
}

/** Removes the counters of deleted subscriptions. */
export function retainSubscriptions({ subscriptions }: Metrics, present: readonly Subscription[]) {
  const ids = present.map(({ id }) => id);
  subscriptions.records.retain(ids);
  subscriptions.kafkaRecords.retain(ids);
}

export function observeSubscriptions(
  { subscriptions }: Metrics,
  readings: () => readonly RunningSubscription[],
) {
  const read = (labelsOf: Labels, field: keyof StreamStatus & ("lag" | "refused")) => () =>
    readings().flatMap((reading) =>
      reading.report().streams.flatMap(({ stream, [field]: value }) => {
        const labels = labelsOf(reading.subscription, stream);
        return labels === undefined || value === undefined ? [] : [[labels, value] as const];
      }),
    );
  subscriptions.lag.from(read(byStream, "lag"));
  subscriptions.refused.from(read(byStream, "refused"));
  subscriptions.kafkaLag.from(read(byTopic, "lag"));
}
