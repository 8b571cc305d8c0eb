import type { MetricRegistry } from "../registry.ts";

/**
 * Metrics of flow control. Each node reports the limits that it coordinates, by the rule's pattern.
 */
export function flowControlFamilies(registry: MetricRegistry) {
  return {
    waiting: registry.readGauge(
      "stet_limit_waiting_calls",
      "Calls and permits that wait at the levels of a rule, or below them.",
      ["rule"],
    ),
    oldestWait: registry.readGauge(
      "stet_limit_oldest_wait_seconds",
      "How long the oldest of them has waited.",
      ["rule"],
    ),
    slots: registry.readGauge(
      "stet_limit_slots_in_use",
      "Slots that calls and permits hold, at the level of the rule that has the most.",
      ["rule"],
    ),
    used: registry.readGauge(
      "stet_limit_used_ratio",
      "Share of a rate or budget that is in use, at the level of the rule that has used the most.",
      ["rule", "kind", "amount"],
    ),
    groups: registry.readGauge(
      "stet_groups",
      "Debounces, batches and singletons that have an unfinished call.",
      ["service"],
    ),
    groupWaiting: registry.readGauge(
      "stet_group_waiting_calls",
      "Calls that wait in them for a run, or for the result of one.",
      ["service"],
    ),
    refusals: registry.counter(
      "stet_limit_refusals_total",
      "Refused calls and permits: `max-waiting`, `dropped`, `max-wait`, `budget` or `cost`.",
      ["rule", "cause"],
    ),
    unreadable: registry.counter(
      "stet_template_unreadable_total",
      "Values that a template in the metadata of a handler could not read from a call or result.",
      ["service", "handler", "metadata"],
    ),
  };
}
