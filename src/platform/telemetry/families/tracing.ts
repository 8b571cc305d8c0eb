import type { MetricRegistry } from "../registry.ts";

/** Metrics of the export of traces. */
export function tracingFamilies(registry: MetricRegistry) {
  const exported = registry.counter(
    "stet_tracing_spans_exported_total",
    "Spans that the collector has taken.",
  );
  const dropped = registry.counter(
    "stet_tracing_spans_dropped_total",
    "Spans that were lost: the queue was full, or the collector refused them.",
    ["reason"],
  );
  return {
    exported,
    dropped: { queueFull: dropped.with("queue_full"), refused: dropped.with("refused") },
  };
}
