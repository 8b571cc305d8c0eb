import { backupFamilies } from "./families/backups.ts";
import { changeFeedFamilies } from "./families/change-feed.ts";
import { eventDeliveryFamilies } from "./families/events.ts";
import { flowControlFamilies } from "./families/flow-control.ts";
import { ingressFamilies } from "./families/ingress.ts";
import { connectionFamilies, invokerFamilies } from "./families/invoker.ts";
import { metadataFamilies, raftFamilies, replicatedLogFamilies } from "./families/log.ts";
import { nodeFamilies } from "./families/node.ts";
import { partitionFamilies } from "./families/partition.ts";
import { snapshotFamilies } from "./families/snapshots.ts";
import { storageFamilies } from "./families/storage.ts";
import { streamFamilies } from "./families/streams.ts";
import { subscriptionFamilies } from "./families/subscriptions.ts";
import { tracingFamilies } from "./families/tracing.ts";
import { addProcessMetrics } from "./process-metrics.ts";
import { MetricRegistry } from "./registry.ts";
import { systemClock } from "./system-clock.ts";

/** The node's identity, as every scrape shows it. */
export interface MetricsOptions {
  readonly clusterName: string;
  readonly nodeName: string;
  readonly version: string;
  /** If false, process metrics are omitted. This is for short-lived nodes inside a test process. */
  readonly watchesProcess?: boolean;
}

/**
 * All metrics of a node, grouped by the component that feeds them. Only the code that assembles the
 * node sees this object. Components get single counters, gauges and summaries, as the interfaces of
 * `cluster/base`.
 */
export type Metrics = ReturnType<typeof createMetrics>;

/**
 * The prefix of the storage engine's families, the only ones exported when metrics are disabled.
 */
const ENGINE_PREFIX = "restate_rocksdb_";

/** Declares the metrics. Names and labels follow Restate's, so that its dashboards work. */
export function createMetrics(options: MetricsOptions) {
  const registry = new MetricRegistry({
    cluster_name: options.clusterName,
    node_name: options.nodeName,
  });
  if (options.watchesProcess !== false) addProcessMetrics(registry, options.version);
  return {
    node: nodeFamilies(registry),
    partition: partitionFamilies(registry),
    ingress: ingressFamilies(registry),
    streams: streamFamilies(registry),
    subscriptions: subscriptionFamilies(registry),
    invoker: invokerFamilies(registry),
    limits: flowControlFamilies(registry),
    connections: connectionFamilies(registry),
    events: eventDeliveryFamilies(registry),
    log: replicatedLogFamilies(registry),
    raft: raftFamilies(registry),
    metadata: metadataFamilies(registry),
    changeFeed: changeFeedFamilies(registry),
    backups: backupFamilies(registry),
    snapshots: snapshotFamilies(registry),
    storage: storageFamilies(registry),
    tracing: tracingFamilies(registry),
    families: registry.families,
    /** Prints everything in the Prometheus text format. */
    render: (): Promise<string> => registry.render(systemClock.monotonicMs()),
    /**
     * Prints only the storage engine's families, without global labels. Used when metrics are
     * disabled.
     */
    renderEngine: (): Promise<string> =>
      registry.render(systemClock.monotonicMs(), ({ name }) => name.startsWith(ENGINE_PREFIX)),
  };
}
