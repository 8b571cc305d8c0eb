import { loadConfiguration, type StetConfiguration } from "#platform/config/index";
import { accessFolder } from "./access-folder.ts";
import type { ServerSettings, SimArchive } from "./sim-server.ts";

/** What the configuration of a simulated node depends on. */
export interface ConfiguredNode {
  readonly name: string;
  /** The first node of its machine, if that has several. */
  readonly machine: string | undefined;
  readonly folder: string;
  readonly seeds: readonly string[];
  readonly settings: ServerSettings;
  /** Undefined for a cluster without an object store. */
  readonly archive: SimArchive | undefined;
  /** Creates the cluster. */
  readonly isFounder: boolean;
}

/** Read once, since that takes longer than many a simulated second. */
let common: StetConfiguration | undefined;

/** Configures a node as a file would, and beyond the bounds of that where little is to be much. */
export function configurationOf(node: ConfiguredNode): StetConfiguration {
  common ??= loadConfiguration({
    environment: {
      STET_CLUSTER_NAME: "simulated",
      STET_WORKER__CLEANUP_INTERVAL: "10s",
      STET_RAFT__DRAIN_TIMEOUT: "5s",
      STET_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "unlimited",
    },
    hostName: "simulated",
    readFile: () => "",
  }).configuration;
  const { settings, archive } = node;
  return {
    ...common,
    node: {
      ...common.node,
      nodeName: node.name,
      machine: node.machine,
      baseFolder: node.folder,
      seedAddresses: node.seeds,
      autoProvision: node.isFounder,
      defaultPartitionCount: settings.partitionCount,
      defaultReplication: { nodeCopies: settings.nodeCopies, zoneCopies: 1 },
    },
    ingress: { ...common.ingress, requiresToken: settings.requiresToken === true },
    worker: {
      ...common.worker,
      scanBytesPerSecond: settings.scanBytesPerSecond ?? common.worker.scanBytesPerSecond,
    },
    tls: { ...common.tls, accessFolder: accessFolder() },
    raft: {
      ...common.raft,
      logSegmentBytes: settings.segmentBytes,
    },
    snapshots:
      archive === undefined
        ? common.snapshots
        : {
            ...common.snapshots,
            destination: "memory",
            restore: archive.restore,
            ...archive.snapshots,
          },
    backup: { ...common.backup, ...archive?.backup },
    encryption: { ...common.encryption, ...archive?.encryption },
    invoker: {
      ...common.invoker,
      concurrentAttemptsMax: settings.concurrentAttemptsMax,
      memoryBytesMax: settings.invoker?.memoryBytesMax ?? common.invoker.memoryBytesMax,
    },
  };
}
