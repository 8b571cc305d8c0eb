import type { MetricRegistry } from "../registry.ts";

/** Metrics of the change feed and its readers. */
export function changeFeedFamilies(registry: MetricRegistry) {
  return {
    bytes: registry.gauge(
      "stet_change_feed_bytes",
      "Size of the changes that are kept, in the partitions that this node leads.",
    ),
    readers: registry.gauge("stet_change_feed_readers", "Clients that read the change feed here."),
    delivered: registry.counter(
      "stet_change_feed_delivered_total",
      "Changes that this node has sent to streams, to Kafka or to exported files.",
      ["destination"],
    ),
    waiting: registry.gauge(
      "stet_change_feed_waiting_changes",
      "Changes that wait for Kafka or the export, in the partitions that this node leads.",
      ["destination"],
    ),
  };
}
