import { join } from "node:path";
import { sleep } from "#async/sleep";
import { scratchFolderOf } from "#backup/restore/scratch-folder";
import { errorMessage } from "#base/error-message";
import { type Cluster, type ClusterOptions, type StoreRepairOptions, startCluster } from "#cluster";
import { formatAllows } from "#core/records/formats";
import { isDiskFull, StoreFailure } from "#engine";
import { wholePartitionRange } from "#runtime/partition-store/index";
import { logObserver, raftMetrics } from "./metrics/metrics.ts";
import type { NodeOptions } from "./options.ts";
import { nodeToNodeTls } from "./ports/port-tls.ts";
import { clusterTiming } from "./settings.ts";

/** The cluster options that come from other components of the node. */
export type ClusterParts = Pick<
  ClusterOptions,
  | "advertisedAddress"
  | "seed"
  | "isStarting"
  | "serverVitals"
  | "clocks"
  | "describeProgram"
  | "secretDocuments"
  | "mayShrink"
  | "onTransport"
  | "createStateMachine"
  | "dropStateMachine"
  | "onFatal"
> &
  Pick<StoreRepairOptions, "onDamaged" | "finishSteps">;

/** The delay between attempts to open a store on a full disk. */
const SPACE_RETRY_MS = 2_000;

/**
 * Starts this node's part of the cluster. Waits until there is a cluster to join, and until the
 * disk has enough space.
 */
export async function joinCluster(options: NodeOptions, parts: ClusterParts): Promise<Cluster> {
  const { conditions, world, signal } = options;
  let hasTransport = false;
  const onTransport: ClusterParts["onTransport"] = (transport) => {
    hasTransport = true;
    conditions.clear("STORAGE_FULL");
    parts.onTransport?.(transport);
  };
  for (;;) {
    try {
      return await openCluster(options, { ...parts, onTransport });
    } catch (error) {
      const isFull = isDiskFull(error) && !hasTransport;
      if (!isFull || signal?.aborted) throw error;
      conditions.report("STORAGE_FULL");
      await sleep(world.scheduler, SPACE_RETRY_MS, signal);
    }
  }
}

function openCluster(options: NodeOptions, parts: ClusterParts): Promise<Cluster> {
  const { configuration, world, logger, metrics, conditions, tuning } = options;
  const { lostNodes = [], signal } = options;
  const { node, raft } = configuration;
  return startCluster({
    ...world.cluster,
    ...parts,
    dataDirectory: join(node.baseFolder, node.folderName),
    nodeName: node.nodeName,
    clusterName: node.clusterName,
    seedAddresses: node.seedAddresses,
    autoProvision: node.autoProvision,
    forceNodeId: node.forceNodeId,
    roles: node.roles,
    location: node.location,
    machine: node.machine,
    partitionCount: node.defaultPartitionCount,
    defaultReplication: node.defaultReplication,
    ...(signal === undefined ? {} : { signal }),
    recoverMetadata: lostNodes.length === 0 ? undefined : { lostNodes },
    engine: (directory, { onDamage, format }) => {
      // Remove any temporary files of an interrupted restore. That is safe here, since the data
      // directory is locked by now.
      world.scratch?.remove(scratchFolderOf(configuration));
      return world.openEngine(directory, {
        onDamage,
        mayCompress: () => formatAllows(format(), "compression"),
        onFailure: (error) => parts.onFatal(new StoreFailure(error)),
        onReclaimOutcome: (error) => {
          if (error === undefined) conditions.clear("SPACE_NOT_RECLAIMED");
          else conditions.report("SPACE_NOT_RECLAIMED", { detail: errorMessage(error) });
        },
        onFull: (isFull) => {
          if (isFull) logger.error("The store waits for space on its disk");
          else logger.info("The store has space again");
        },
      });
    },
    repair: world.storeFolders && {
      ...world.storeFolders,
      keysOfPartition: wholePartitionRange,
      onDamaged: parts.onDamaged,
      finishSteps: parts.finishSteps,
    },
    removeEngine: (directory) => world.scratch?.remove(directory),
    security: nodeToNodeTls(options),
    clock: world.clock,
    scheduler: world.scheduler,
    random: world.random,
    logger: logger.child({ component: "raft" }),
    conditions,
    log: { segmentBytes: raft.logSegmentBytes },
    timing: { ...clusterTiming(configuration), ...tuning?.timing },
    groupLimits: tuning?.groupLimits ?? {},
    metrics: raftMetrics(metrics, conditions),
    onLogWritten: logObserver(metrics),
    onPhase: (phase) => logger.info("Startup in progress", { phase }),
  });
}
