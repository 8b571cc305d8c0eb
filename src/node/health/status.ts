import { backupHealthOf } from "#backup/backups/watch-backups";
import { readRestoredBackup } from "#backup/restore/report";
import type { Cluster } from "#cluster";
import type { BackupStatus, ClusterBackupInfo } from "#core/api-types/backups";
import { joinExpositions, METRICS_CONTENT_TYPE } from "#platform/telemetry/index";
import type { NodeInvoker } from "#runtime/invoker/index";
import type { PartitionHost } from "#runtime/partition/index";
import { observeNode } from "../metrics/readings.ts";
import type { NodeOptions } from "../options.ts";
import type { NodeStatusSource } from "../ports/node-endpoint.ts";
import { reportClusterConditions } from "./conditions.ts";
import { type NodeHealth, readHealth, startingHealth } from "./health.ts";
import { fetchSameMachineConditions, neighbourMetrics } from "./neighbours.ts";

/** The phase of a node's start or stop, and the components that exist so far. */
export interface NodeLifecycleState {
  readonly invoker: NodeInvoker;
  readonly cluster: Cluster | undefined;
  readonly host: PartitionHost | undefined;
  readonly backups: BackupStatus | undefined;
  readonly isServing: boolean;
  readonly isStopping: boolean;
}

/** Provides a node's health and metrics to probes and scrapes, even while the node is starting. */
export class NodeStatus implements NodeStatusSource {
  readonly contentType: string = METRICS_CONTENT_TYPE;
  /** Refreshes the values for the deployment metrics. It is set once the registry is open. */
  beforeScrape: (() => Promise<void>) | undefined;
  readonly #options: NodeOptions;
  readonly #progress: () => NodeLifecycleState;
  readonly #startedAtMs: number;
  #refresh: (() => Promise<void>) | undefined;

  constructor(options: NodeOptions, progress: () => NodeLifecycleState) {
    this.#options = options;
    this.#progress = progress;
    this.#startedAtMs = options.world.clock.monotonicMs();
  }

  async render(): Promise<string> {
    const [own, others] = await Promise.all([
      this.renderOwn(),
      neighbourMetrics(this.#progress().cluster),
    ]);
    return others.length === 0 ? own : joinExpositions([own, ...others]);
  }

  /** Metrics of this node, without those of its neighbours on the machine. */
  async renderOwn(): Promise<string> {
    const { metrics, configuration } = this.#options;
    const { cluster, host, invoker } = this.#progress();
    if (cluster !== undefined && host !== undefined) {
      const dataDirectory = configuration.node.baseFolder;
      this.#refresh ??= observeNode(metrics, { cluster, host, invoker, dataDirectory });
    }
    await this.#refresh?.();
    if (configuration.telemetry.metricsEnabled) await this.beforeScrape?.();
    return configuration.telemetry.metricsEnabled ? metrics.render() : metrics.renderEngine();
  }

  /**
   * Returns the backup information for the cluster status. Ignores a failure to read the metadata,
   * since the status must be available whatever else is wrong.
   */
  async describeBackups(): Promise<ClusterBackupInfo> {
    const { cluster, backups } = this.#progress();
    const restoredFrom = cluster && readRestoredBackup(cluster.metadata).catch(() => undefined);
    return { backups, restoredFrom: await restoredFrom };
  }

  async health(): Promise<NodeHealth> {
    const { configuration, conditions, world } = this.#options;
    const { clusterName, roles } = configuration.node;
    const { cluster, backups, isServing, isStopping } = this.#progress();
    if (cluster !== undefined) reportClusterConditions(conditions, cluster);
    const problems = [...conditions.list(), ...(await fetchSameMachineConditions(cluster))];
    const age = { startedAtMs: this.#startedAtMs, nowMs: world.clock.monotonicMs() };
    if (cluster === undefined) return startingHealth({ clusterName, roles, problems, ...age });
    return {
      ...readHealth({ cluster, problems, roles, ...age, isStopping, isStarting: !isServing }),
      ...(backups && { backup: backupHealthOf(backups, world.clock.nowMs()) }),
    };
  }
}
