/**
 * Logging and metrics. Components use only the interfaces in `cluster/base`. This folder implements
 * them, and the composition root passes them to the components.
 *
 * This code makes no decisions and persists nothing. A metric that is not scraped costs a few
 * nanoseconds.
 */

export { backgroundScheduler } from "#async/timers";
export { ConditionRegistry } from "./condition-registry.ts";
export { joinExpositions, METRICS_CONTENT_TYPE } from "./exposition.ts";
export { ENGINE_PROPERTIES } from "./families/storage.ts";
export type { LoggerOptions } from "./logger.ts";
export { createLogger } from "./logger.ts";
export type { FamilyDescription } from "./metric-family.ts";
export type { Metrics, MetricsOptions } from "./metrics.ts";
export { createMetrics } from "./metrics.ts";
export { systemClock } from "./system-clock.ts";
