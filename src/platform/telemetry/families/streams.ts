import type { MetricRegistry } from "../registry.ts";

/** Metrics of the clients that use streams over HTTP. */
export function streamFamilies(registry: MetricRegistry) {
  return {
    appends: registry.counter("stet_stream_appends_total", "Appends that came over HTTP."),
    appendedBytes: registry.counter(
      "stet_stream_appended_bytes_total",
      "Bytes of the appends that came over HTTP.",
    ),
    /** Counts the refused requests for streams, by error code. */
    refusals: registry.counter(
      "stet_stream_refusals_total",
      "Requests for streams that were refused.",
      ["code"],
    ),
    readers: registry.gauge("stet_stream_readers", "Clients that read a stream at this node."),
    feeds: registry.gauge("stet_stream_feeds", "Streams that this node follows for its readers."),
  };
}
