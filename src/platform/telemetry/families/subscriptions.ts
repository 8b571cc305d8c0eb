import type { MetricRegistry } from "../registry.ts";

const BY_STREAM = ["subscription", "stream"];
const BY_TOPIC = ["subscription", "topic", "partition"];

/** Metrics of the subscriptions to Kafka topics and outbox tables. */
export function subscriptionFamilies(registry: MetricRegistry) {
  return {
    records: registry.counter(
      "stet_subscription_records_total",
      "Records that became calls (`called`), or could not and were set aside (`skipped`).",
      [...BY_STREAM, "outcome"],
    ),
    lag: registry.readGauge(
      "stet_subscription_lag",
      "Records that wait in the streams that this node reads.",
      BY_STREAM,
    ),
    refused: registry.readGauge(
      "stet_subscription_refused_records",
      "Rows of an outbox that cannot become calls.",
      BY_STREAM,
    ),
    kafkaRecords: registry.counter(
      "kafka_ingress_requests_total",
      "Kafka records that became calls.",
      BY_TOPIC,
    ),
    kafkaLag: registry.readGauge(
      "kafka_ingress_consumer_lag",
      "Kafka records that wait in the partitions that this node reads.",
      BY_TOPIC,
    ),
  };
}
