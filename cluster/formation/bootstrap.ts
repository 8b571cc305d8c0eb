import { ClusterError } from "#base/cluster-error";
import { NOOP_CONDITIONS } from "#base/conditions";
import { decodeJson, encodeJson } from "#base/json-bytes";
import { copyCountsOf } from "#base/replication-text";
import type { KeyValueEngine } from "#engine";
import type { NodeTransport } from "#transport";
import type { ClusterOptions } from "../cluster-options.ts";
import { ClusterSearch } from "../membership/cluster-search.ts";
import {
  type DataDirectory,
  FORMAT_VERSION,
  type MemberIdentity,
} from "../membership/data-directory.ts";
import type { JoinReply } from "../membership/first-contact.ts";
import {
  FounderElection,
  type IntroductionReply,
  type ProvisioningMode,
  readIntroduction,
} from "../membership/founder-choice.ts";
import { normalizeAddress } from "../membership/neighbour-watch.ts";
import type { ProvisionedSettings } from "../membership/nodes-document.ts";
import type { NodeRegistration } from "../membership/register-node.ts";
import { isUnknownHostName, resolveNodeAddresses } from "../membership/shared-name.ts";
import type { ProvisionReply } from "../operators/replies.ts";
import { type Replication, replicationWarning, SINGLE_COPY } from "../placement/replication.ts";
import { discardStagedRestore, type StagedRestore, throwIfStartAborted } from "./cluster-seed.ts";
import type { ExistingClusterDetector } from "./cluster-signs.ts";

/** Roles of a node that does everything. */
const ALL_ROLES: readonly string[] = Object.freeze([
  "http-ingress",
  "admin",
  "worker",
  "log-server",
  "metadata-server",
]);

/** The settings that an operator may give when creating a cluster. */
export interface ProvisionRequest {
  readonly partitionCount?: number;
  readonly nodeCopies?: number;
  readonly zoneCopies?: number;
  readonly regionCopies?: number | undefined;
  /** The replication was chosen for this machine alone, even if others wait by now. */
  readonly isSingleMachine?: boolean;
  /** If true, the reply shows the settings that would be used, and nothing is created. */
  readonly isDryRun?: boolean;
}

/** The result of bootstrapping: the node's membership in the cluster that it joined or created. */
export interface BootstrapResult {
  readonly member: MemberIdentity;
  /** Nodes to connect to until the metadata documents have been replicated to this node. */
  readonly nodes: JoinReply["nodes"];
  /** The new cluster's settings. Set only on the node that created the cluster. */
  readonly provisioned: ProvisionedSettings | undefined;
}

const FIRST_NODE_ID = 1;
/**
 * The default number of partitions, enough to spread over a dozen nodes. Each partition is a
 * separate log with its own messages: with 24 partitions, three nodes lose 10 to 20 % of their
 * throughput.
 */
const PARTITION_COUNT = 12;
const PARTITION_COUNT_MAX = 65_535;
const TWO_COPIES: Replication = Object.freeze({ nodeCopies: 2, zoneCopies: 1 });
/** On fewer machines, two copies would make the loss of any one stop all calls. */
const MACHINES_FOR_TWO_COPIES = 3;
const DEFAULT_INITIALIZATION_MS = 300_000;
const ABSENCE_DIVISOR = 5;
const DEFAULT_NAME_TAKEN_MS = 10_000;
const DEFAULT_SEED_SILENCE_MS = 1_500;

/** Builds the registration with which this node joins a cluster. */
export function buildNodeRegistration(
  options: ClusterOptions,
  { identity }: DataDirectory,
): NodeRegistration {
  return {
    nodeName: options.nodeName,
    directoryId: identity.directoryId,
    address: options.advertisedAddress ?? "",
    roles: options.roles ?? ALL_ROLES,
    location: options.location ?? "",
    machine: options.machine,
    forceNodeId: options.forceNodeId,
    format: FORMAT_VERSION,
  };
}

/** Returns the seed addresses other than this node's own. */
export function otherSeedAddresses({ seedAddresses, advertisedAddress }: ClusterOptions): string[] {
  const own = advertisedAddress === undefined ? undefined : normalizeAddress(advertisedAddress);
  const others = (seedAddresses ?? []).filter((address) => normalizeAddress(address) !== own);
  return [...new Set(others)];
}

/**
 * Finds the cluster that a new node belongs to, or creates it.
 *
 * With `autoProvision: true`, the node creates a cluster unless a seed node is already in one, or
 * is unreachable. With `false`, it waits until a seed node admits it or an operator tells it to
 * create a cluster. If the option is unset, the nodes that know of each other wait until all have
 * responded, and choose one to create the cluster.
 */
export class Bootstrap {
  readonly #options: ClusterOptions;
  readonly #directory: DataDirectory;
  readonly #transport: NodeTransport;
  readonly #engine: KeyValueEngine;
  readonly #staging: Promise<StagedRestore | undefined>;
  /**
   * The data to restore, if any. Set once it has been written to the engine, which can take
   * minutes.
   */
  #seed: StagedRestore | undefined;
  /**
   * True if this node was configured to restore a cluster that another node has already restored.
   */
  #isRestoredElsewhere = false;
  readonly #choice: FounderElection;
  readonly #signs: ExistingClusterDetector | undefined;
  #search: ClusterSearch | undefined;
  #request: ProvisionRequest | undefined;
  #result: Promise<BootstrapResult> | undefined;

  constructor(
    options: ClusterOptions,
    directory: DataDirectory,
    parts: {
      readonly transport: NodeTransport;
      readonly engine: KeyValueEngine;
      readonly seed: Promise<StagedRestore | undefined>;
      readonly signs: ExistingClusterDetector;
    },
  ) {
    this.#options = options;
    this.#directory = directory;
    this.#transport = parts.transport;
    this.#engine = parts.engine;
    this.#staging = parts.seed;
    // During a restore, ignore evidence that this node belongs to an existing cluster: the restore
    // is meant to replace that cluster, some of whose nodes may still run.
    this.#signs = options.seed === undefined ? parts.signs : undefined;
    const { nodeName, directoryId } = directory.identity;
    this.#choice = new FounderElection({
      clock: options.clock,
      silenceMs: absenceMs(options),
      self: () => ({
        nodeName,
        directoryId,
        address: options.advertisedAddress ?? "",
        provisioning: this.#provisioning,
        isAuxiliary: isAuxiliary(options),
      }),
    });
  }

  /** Resolves once the node belongs to a cluster, and its membership is durable. */
  run(): Promise<BootstrapResult> {
    this.#result ??= this.#run();
    return this.#result;
  }

  /**
   * Handles a call of the service `cluster.introduce`, with which a node finds out whether this
   * node belongs to a cluster.
   */
  introduce(payload: Uint8Array, fromNode: number): IntroductionReply {
    return this.#isMember
      ? { hearsCaller: this.#transport.isAlive(fromNode) }
      : this.#choice.answer(readIntroduction(decodeJson(payload)));
  }

  /** Handles a call of the service `cluster.provision`. */
  async provision(payload: Uint8Array): Promise<Uint8Array> {
    if (this.#isMember) throw this.#provisioned("already");
    const request = decodeJson(payload) as ProvisionRequest;
    this.#seed = await this.#staging;
    const settings = this.#settings(request);
    if (request.isDryRun === true) return encodeJson({ settings } satisfies ProvisionReply);
    const sign = this.#signs?.find();
    if (sign !== undefined) {
      throw new ClusterError("ALREADY_PROVISIONED", `This would create a second cluster. ${sign}`);
    }
    this.#request ??= request;
    this.#search?.wake();
    const { member, provisioned } = await this.run();
    if (provisioned === undefined)
      throw this.#provisioned("since another node created it meanwhile");
    const { clusterFingerprint, nodeId } = member;
    const fingerprint = clusterFingerprint.toString();
    const reply: ProvisionReply = {
      settings: provisioned,
      nodeId,
      clusterFingerprint: fingerprint,
    };
    return encodeJson(reply);
  }

  get #isMember(): boolean {
    return this.#directory.identity.nodeId !== 0;
  }

  get #provisioning(): ProvisioningMode {
    const { autoProvision, seed } = this.#options;
    if (this.#request !== undefined) return "on-request";
    // Another node has restored the cluster, so this node must never create a second, empty
    // cluster.
    if (this.#isRestoredElsewhere) return "never";
    if (autoProvision === false) return "never";
    // A node that has snapshots to restore creates the cluster itself, without waiting to be
    // chosen.
    return autoProvision === true || seed !== undefined ? "at-once" : "when-chosen";
  }

  #provisioned(how: string): ClusterError {
    const { clusterName, nodeId } = this.#directory.identity;
    const text = `Node ${nodeId} belongs to cluster "${clusterName}" ${how}`;
    return new ClusterError("ALREADY_PROVISIONED", text);
  }

  async #run(): Promise<BootstrapResult> {
    this.#seed = await this.#staging;
    this.#isRestoredElsewhere = this.#seed === undefined && this.#options.seed !== undefined;
    const seeds = otherSeedAddresses(this.#options);
    const provisioning = this.#provisioning;
    if (provisioning === "never" || (provisioning === "when-chosen" && seeds.length > 0)) {
      this.#options.onPhase?.("awaiting-provisioning");
      this.#options.logger.info("Waiting for a cluster", { seeds });
    }
    let reply: JoinReply | undefined;
    if (provisioning === "never" || seeds.length > 0) {
      this.#search = this.#createSearch(seeds);
      reply = await this.#search.run();
    }
    throwIfStartAborted(this.#options);
    if (reply !== undefined && this.#seed !== undefined) await this.#giveUpSeed(reply, this.#seed);
    const result = reply === undefined ? this.#create() : this.#join(reply);
    const { member } = result;
    this.#directory.setMember(member);
    const { clusterName, generation } = this.#directory.identity;
    this.#transport.identify({
      clusterName,
      clusterFingerprint: member.clusterFingerprint,
      nodeId: member.nodeId,
      generation,
      advertisedAddress: this.#options.advertisedAddress ?? "",
    });
    return result;
  }

  /**
   * Discards the data that this node has staged for a restore, in order to join a cluster that was
   * restored from the same data. If several nodes are configured to restore, one does and the
   * others join. Throws `CONFLICT` for any other cluster.
   */
  async #giveUpSeed({ seedOrigin }: JoinReply, { origin }: StagedRestore): Promise<void> {
    if (seedOrigin === undefined || seedOrigin !== origin) {
      throw new ClusterError(
        "CONFLICT",
        "There is a cluster already, which was not restored from these snapshots. Stop its nodes " +
          "to restore another in its place, or take worker.snapshots.restore away to join it",
      );
    }
    await discardStagedRestore({ directory: this.#directory, engine: this.#engine });
    this.#seed = undefined;
  }

  #createSearch(seedAddresses: readonly string[]): ClusterSearch {
    const { clock, scheduler, logger, timing, conditions = NOOP_CONDITIONS } = this.#options;
    return new ClusterSearch({
      calls: this.#transport,
      seedAddresses,
      // Use DNS only with the default transport: a custom transport has its own host names.
      ...(this.#options.createTransport === undefined
        ? { addressesBehind: resolveNodeAddresses, isUnknownName: isUnknownHostName }
        : {}),
      registration: buildNodeRegistration(this.#options, this.#directory),
      choice: this.#choice,
      signs: this.#signs,
      clock,
      scheduler,
      logger,
      conditions,
      initializationMs: initializationMs(this.#options),
      nameTakenMs: timing?.nameTakenMs ?? DEFAULT_NAME_TAKEN_MS,
      downMs: timing?.seedSilenceMs ?? DEFAULT_SEED_SILENCE_MS,
      strangerMs: absenceMs(this.#options),
      isOver: () => this.#options.signal?.aborted === true,
    });
  }

  #settings(request: ProvisionRequest): ProvisionedSettings {
    const planned = settingsOfNewCluster(this.#options, request, this.#search?.countMachines());
    const settings = this.#isSingleMachine(request) ? { ...planned, expectedNodes: 1 } : planned;
    if (this.#seed === undefined) return settings;
    const { partitionCount } = this.#seed;
    if ((request.partitionCount ?? partitionCount) !== partitionCount) {
      throw new ClusterError(
        "INVALID_REQUEST",
        `The restored data has ${partitionCount} partitions, which cannot become ` +
          `${request.partitionCount} here: leave the number out. To restore a backup with ` +
          "another number, start the node with worker.snapshots.restore-partitions",
      );
    }
    // The restored data determines the number of partitions. Only this node has that data; other
    // nodes get their replicas when they join.
    return { ...settings, partitionCount };
  }

  /**
   * Whether a request for one copy concerns only this machine. The cluster then expects no other,
   * and takes the configured replication with the second, however soon that joins.
   */
  #isSingleMachine({ nodeCopies, isSingleMachine }: ProvisionRequest): boolean {
    if (nodeCopies !== 1 || (this.#options.defaultReplication?.nodeCopies ?? 1) === 1) return false;
    return isSingleMachine === true || this.#choice.candidates().every((each) => each.isAuxiliary);
  }

  #create(): BootstrapResult {
    const { random, logger, clusterName, forceNodeId } = this.#options;
    const settings = this.#settings(this.#request ?? {});
    // A new cluster waits for its expected nodes before it creates partitions. A node without other
    // seeds has none to wait for.
    const provisioned =
      this.#search?.isAlone === true ? { ...settings, expectedNodes: 1 } : settings;
    const bytes = random.nextBytes(8);
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const nodeId = forceNodeId ?? FIRST_NODE_ID;
    logger.info("Creating a cluster", { clusterName, nodeId, ...provisioned });
    const named = this.#request?.nodeCopies ?? this.#options.defaultReplication;
    if (named === undefined && provisioned.nodeCopies > 1) {
      logger.info(
        "The cluster gets a replication of 2, since it has three machines or more and " +
          'default-replication is not set. "stet config set --replication" changes that',
      );
    }
    const { nodesBeside } = this.#directory;
    if (nodesBeside.length > 0) {
      const text =
        "The new cluster is empty. There is data beside it, of a node with another name: " +
        "set node-name to that one to use it";
      logger.warn(text, { nodeNames: nodesBeside });
    }
    const weakness = replicationWarning(provisioned, provisioned.expectedNodes);
    if (weakness !== undefined) logger.warn(`The cluster has few nodes: ${weakness}`);
    const member = {
      clusterFingerprint: view.getBigUint64(0) | 1n,
      nodeId,
      isFounder: true,
      isForcedIdBurnt: false,
    };
    return { member, nodes: [], provisioned };
  }

  #join({ nodeId, clusterFingerprint, isForcedIdBurnt, nodes }: JoinReply): BootstrapResult {
    const { logger, clusterName, forceNodeId } = this.#options;
    this.#options.onPhase?.("joining");
    logger.info("Joining a cluster", { clusterName, nodeId });
    if (isForcedIdBurnt) {
      logger.warn("The requested node id belonged to a lost data directory and is not reused", {
        forceNodeId,
        nodeId,
      });
    }
    const member = {
      clusterFingerprint: BigInt(clusterFingerprint),
      nodeId,
      isFounder: false,
      isForcedIdBurnt,
    };
    return { member, nodes, provisioned: undefined };
  }
}

/**
 * Returns the settings of a new cluster. The operator's request takes precedence over the
 * configuration. If neither names a replication, the number of machines decides.
 * @throws ClusterError `INVALID_REQUEST`
 */
export function settingsOfNewCluster(
  options: ClusterOptions,
  request: ProvisionRequest,
  machineCount = otherSeedAddresses(options).length + 1,
): ProvisionedSettings {
  const isLarge = machineCount >= MACHINES_FOR_TWO_COPIES;
  const replication = options.defaultReplication ?? (isLarge ? TWO_COPIES : SINGLE_COPY);
  const partitionCount = request.partitionCount ?? options.partitionCount ?? PARTITION_COUNT;
  const nodeCopies = request.nodeCopies ?? replication.nodeCopies;
  const unnamed = request.nodeCopies === undefined ? replication : SINGLE_COPY;
  const zoneCopies = request.zoneCopies ?? unnamed.zoneCopies;
  const regionCopies = request.regionCopies ?? unnamed.regionCopies ?? 1;
  const isCountValid = Number.isSafeInteger(partitionCount) && partitionCount >= 1;
  if (!isCountValid || partitionCount > PARTITION_COUNT_MAX) {
    throw new ClusterError("INVALID_REQUEST", "A cluster has 1 to 65,535 partitions");
  }
  if (![nodeCopies, zoneCopies, regionCopies].every(isCopyCount) || zoneCopies > nodeCopies) {
    throw new ClusterError("INVALID_REQUEST", "Replicas are whole numbers from 1 to 16");
  }
  const seedCount = otherSeedAddresses(options).length;
  const isAlone = seedCount === 0 && !isLarge;
  const expectedNodes = isAlone ? 1 : Math.max(seedCount + 1, 2 * nodeCopies - 1);
  const copies = copyCountsOf({ nodeCopies, zoneCopies, regionCopies });
  return { partitionCount, ...copies, expectedNodes };
}

/**
 * Returns the settings to assume for a single-node cluster that an earlier version created, and
 * that already has a partition table.
 */
export function legacyClusterSettings(partitionCount: number): ProvisionedSettings {
  return { partitionCount, nodeCopies: 1, zoneCopies: 1, expectedNodes: 1 };
}

function isAuxiliary({ nodeName, machine = nodeName, roles = ALL_ROLES }: ClusterOptions): boolean {
  return machine !== nodeName || !roles.includes("worker") || !roles.includes("log-server");
}

function initializationMs({ timing }: ClusterOptions): number {
  return timing?.initializationMs ?? DEFAULT_INITIALIZATION_MS;
}

/**
 * Time after which a node stops waiting for a silent node that it knows only through other nodes.
 */
function absenceMs(options: ClusterOptions): number {
  return initializationMs(options) / ABSENCE_DIVISOR;
}

function isCopyCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 1 && value <= 16;
}
