import { ClusterError } from "#base/cluster-error";
import { NOOP_CONDITIONS } from "#base/conditions";
import { encodeJson } from "#base/json-bytes";
import type { KeyValueEngine } from "#engine";
import type { NodeTransport, NodeTransportOptions } from "#transport";
import type { Cluster, ClusterOptions } from "../cluster-options.ts";
import { FitnessMonitor } from "../fitness/fitness-monitor.ts";
import { Bootstrap, otherSeedAddresses } from "../formation/bootstrap.ts";
import { hasPendingRestore, stageRestore } from "../formation/cluster-seed.ts";
import { ExistingClusterDetector } from "../formation/cluster-signs.ts";
import { DataDirectory, FORMAT_VERSION } from "../membership/data-directory.ts";
import { openDirectoryFiles } from "../membership/directory-files.ts";
import {
  findRestoreOrigins,
  INTRODUCE_SERVICE,
  JOIN_SERVICE,
  PROVISION_SERVICE,
} from "../membership/first-contact.ts";
import { serveStoreConditions } from "../placement/store-conditions.ts";
import { StoreRepair } from "../repair/store-repair.ts";
import { ClusterNode } from "./cluster-node.ts";
import { deferToNextLoopTurn } from "./runtime.ts";
import { transportSettingsOf } from "./timing.ts";

/** Refusals by other nodes that are permanent. They stop this node. */
const FATAL_REFUSALS = new Set(["STALE_GENERATION", "NODE_REMOVED"]);

/**
 * Starts this node: opens `dataDirectory`, finds its cluster or creates one, and runs its groups.
 *
 * Resolves when the node belongs to a cluster and knows the partition table, and every partition
 * that is placed here has its state machine. Partitions learn through `onLeadership` that they
 * lead. `autoProvision` and `seedAddresses` determine whether an empty directory becomes a cluster
 * of one, joins a cluster, or waits.
 * @throws ClusterError `DATA_DIRECTORY_LOCKED`, `DATA_DIRECTORY_MISMATCH`, `LOG_CORRUPTED`,
 *   `NODE_NAME_TAKEN`, `NODE_ID_TAKEN`, `CLUSTER_MISMATCH`, `INITIALIZATION_TIMED_OUT`
 */
export async function startCluster(given: ClusterOptions): Promise<Cluster> {
  const options = withFirstFatalOnly(given);
  const files = options.platform?.files ?? openDirectoryFiles(options.dataDirectory);
  const directory = DataDirectory.open(files, options, options.random);
  const cleanup: (() => Promise<void> | void)[] = [() => directory.close()];
  try {
    const repair = new StoreRepair(options, directory);
    let node: ClusterNode | undefined;
    /**
     * True while this node writes the data to restore or starts its Raft groups, but not while it
     * searches for its cluster.
     */
    let isPreparing = true;
    const signs = new ExistingClusterDetector(options.clock, options.conditions ?? NOOP_CONDITIONS);
    const fitness = new FitnessMonitor(options);
    let opened: NodeTransport | undefined;
    // A node that cannot run on its store needs its peers before it has an engine.
    const connect = async () => {
      if (opened !== undefined) return opened;
      const transport = await openTransport(options, directory, {
        vitals: fitness,
        onExpected: (caller) => signs.noteCaller(caller),
        admit: (identity) => node?.refusalOf(identity),
        closeNodes: () => node?.closeNodes(),
      });
      cleanup.push(() => transport.close());
      repair.answerPeers(transport);
      serveStoreConditions(transport, () => options.conditions?.list() ?? []);
      options.onTransport?.(transport);
      opened = transport;
      return transport;
    };
    const engine = await openEngine(options, directory, repair, connect);
    if (typeof options.engine === "function") cleanup.push(() => engine.close());
    const transport = await connect();
    // Write the data to restore in the background, so that other nodes can learn meanwhile that
    // this node is about to create the cluster.
    const staging = stageRestore(options, { directory, engine }, () =>
      findRestoreOrigins(transport, otherSeedAddresses(options)),
    );
    const parts = { transport, engine, seed: staging, signs };
    const bootstrap = new Bootstrap(options, directory, parts);
    transport.register(PROVISION_SERVICE, (payload) => bootstrap.provision(payload));
    transport.register(INTRODUCE_SERVICE, async (payload, fromNode) => {
      const seedOrigin = await node?.seedOrigin();
      const origin = seedOrigin === undefined ? {} : { seedOrigin };
      return encodeJson({ ...bootstrap.introduce(payload, fromNode), ...origin, isPreparing });
    });
    transport.register(JOIN_SERVICE, async (payload) => {
      if (node === undefined) throw notProvisioned(options);
      return node.answerJoin(payload);
    });
    const staged = await staging;
    const isMember = directory.identity.nodeId !== 0;
    isPreparing = false;
    const bootstrapped = isMember ? undefined : await bootstrap.run();
    isPreparing = true;
    const seed = bootstrapped?.member.isFounder === false ? undefined : staged;
    options.onPhase?.("starting");
    const resources = { options, directory, engine, transport, fitness, repair };
    const started = new ClusterNode({ ...resources, bootstrapped, seed });
    node = started;
    cleanup.push(() => started.stop());
    await started.start().catch((error: unknown) => Promise.reject(repair.explain(error)));
    isPreparing = false;
    options.onPhase?.("running");
    return started;
  } catch (error) {
    for (const step of cleanup.reverse()) await step();
    throw error;
  }
}

async function openTransport(
  options: ClusterOptions,
  { identity }: DataDirectory,
  hooks: Required<Pick<NodeTransportOptions, "admit" | "closeNodes" | "onExpected" | "vitals">>,
): Promise<NodeTransport> {
  const { clock, scheduler, random, logger, busyShare, security } = options;
  const create = options.createTransport ?? createGrpcTransport;
  const defer = options.platform?.defer ?? deferToNextLoopTurn;
  const settings = transportSettingsOf(options.timing);
  const transport = await create({
    identity: {
      clusterName: identity.clusterName,
      clusterFingerprint: identity.clusterFingerprint,
      nodeId: identity.nodeId,
      generation: identity.generation,
      advertisedAddress: options.advertisedAddress ?? "",
    },
    clock,
    scheduler,
    defer,
    random,
    logger,
    security,
    settings,
    machine: options.machine,
    ...(busyShare === undefined ? {} : { busyShare }),
    ...hooks,
    onRefused: (error, address) => {
      // Stop this node only if the peer's refusal is permanent. The transport logs temporary
      // refusals, which mean that a node has a new id or is starting.
      if (!FATAL_REFUSALS.has(error.code)) return;
      logger.warn("A peer rejects this node", { address, reason: error.message });
      options.onFatal(error);
    },
  });
  const { RelayedTransport } = await import("#transport");
  const conditions = options.conditions ?? NOOP_CONDITIONS;
  const { admit } = hooks;
  return new RelayedTransport(transport, {
    clock,
    scheduler,
    defer,
    admit,
    logger,
    settings,
    conditions,
  });
}

async function createGrpcTransport(options: NodeTransportOptions): Promise<NodeTransport> {
  const { GrpcNodeTransport } = await import("#transport");
  return new GrpcNodeTransport(options);
}

async function openEngine(
  { engine, removeEngine }: ClusterOptions,
  directory: DataDirectory,
  repair: StoreRepair,
  connect: () => Promise<NodeTransport>,
): Promise<KeyValueEngine> {
  if (typeof engine !== "function") return engine;
  // An abandoned restore may have filled the disk, so that the engine cannot even be opened. Delete
  // its files first.
  if (hasPendingRestore(directory)) removeEngine?.(directory.enginePath);
  // The rows of a restore are either discarded, or found a new cluster with the newest format.
  const format = () => (hasPendingRestore(directory) ? FORMAT_VERSION : directory.formatVersion);
  return repair.openEngine(engine, format, connect);
}

function notProvisioned({ nodeName }: ClusterOptions): ClusterError {
  return new ClusterError("NOT_PROVISIONED", `Node "${nodeName}" belongs to no cluster yet`);
}

/** A node can learn of its end several times, as when each of its peers refuses it. */
function withFirstFatalOnly(options: ClusterOptions): ClusterOptions {
  let hasEnded = false;
  const onFatal = (error: Error): void => {
    if (hasEnded) return;
    hasEnded = true;
    options.onFatal(error);
  };
  return { ...options, onFatal };
}
