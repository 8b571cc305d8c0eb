import type { MetricRegistry } from "../registry.ts";

/** Metrics of the deliveries of outgoing events. */
export function eventDeliveryFamilies(registry: MetricRegistry) {
  return {
    attempts: registry.counter(
      "stet_event_attempts_total",
      "Attempts to deliver an event, by outcome: delivered, retried or dead_letter.",
      ["destination", "outcome"],
    ),
    duration: registry.summary(
      "stet_event_attempt_duration_seconds",
      "How long a destination takes to answer.",
      ["destination"],
    ),
    delay: registry.summary(
      "stet_event_delay_seconds",
      "Time from sending an event until its destination has accepted it.",
      ["destination"],
    ),
  };
}
