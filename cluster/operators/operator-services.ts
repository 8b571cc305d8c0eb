import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { errorMessage } from "#base/error-message";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeCalls } from "#transport";
import type { Cluster } from "../cluster-options.ts";
import { nodesOrMachinesLabel, oneNodePerMachine } from "../membership/machines.ts";
import {
  decodeNodesDocument,
  encodeNodesDocument,
  findNode,
  mayHoldReplicas,
  NODES_DOCUMENT,
  type NodeRecord,
  type NodeStorageState,
  type NodesDocument,
  type WorkerState,
  withNode,
  withoutNode,
} from "../membership/nodes-document.ts";
import { editDocument } from "../metadata/edit-document.ts";
import { type PlacementController, requestLiveNodeReports } from "../placement/controller.ts";
import {
  holdsMetadataVote,
  isChangingLeader,
  leaderReportsByPartition,
  METADATA_PARTITION,
  metadataVotersOf,
} from "../placement/node-report.ts";
import {
  decodePartitionTable,
  encodePartitionTable,
  PARTITION_TABLE_DOCUMENT,
} from "../placement/partition-table-codec.ts";
import { allReplicas, type PlacementTable, routingTableOf } from "../placement/placement-table.ts";
import { explainImpossibleReplication } from "../placement/replication.ts";
import { requestStoreConditions } from "../placement/store-conditions.ts";
import { requireReplaceable } from "./dead-node.ts";
import { enableNewestFormat } from "./format-upgrade.ts";
import { findNeededVotes } from "./needed-votes.ts";
import { PartitionOperatorService } from "./operator-partitions.ts";
import { RecoveryOperatorService } from "./operator-recovery.ts";
import type {
  ChangedNodeReply,
  MetadataDocumentReply,
  OperatorReplies,
  StatusReply,
} from "./replies.ts";
import {
  type OperatorRequestBody,
  readWholeNumber,
  requirePartitionTable,
} from "./table-editor.ts";

/** A transfer of leadership is no outage, so the status gives it this long to end. */
const LEADER_CHANGE_MS = 300;

/** The dependencies of the handlers of operators' calls. */
export interface OperatorServiceOptions {
  readonly cluster: Cluster;
  readonly controller: PlacementController;
  readonly clusterName: string;
  readonly scheduler: Scheduler;
  readonly describeProgram?: (() => Promise<object>) | undefined;
  readonly secretDocuments?: readonly string[] | undefined;
}

/**
 * The most checks of whether a node has given up its metadata vote. They are `VOTE_CHECK_MS` apart.
 */
const VOTE_CHECKS_MAX = 40;
const VOTE_CHECK_MS = 200;

/**
 * The services that are handled here. `cluster.provision` is handled by `Bootstrap`, on a node that
 * has no cluster yet.
 */
type Handled = Exclude<keyof OperatorReplies, "cluster.provision">;

/** A handler for every service, typed with the reply that tools expect. */
type Handlers = {
  readonly [Service in Handled]: (
    request: OperatorRequestBody,
  ) => Promise<OperatorReplies[Service]>;
};

const WORKER_STATES: readonly WorkerState[] = ["active", "draining", "disabled"];
const STORAGE_STATES: readonly NodeStorageState[] = ["read-write", "read-only", "gone"];

/**
 * Handles the calls that tools make, on any node, with JSON requests and responses.
 *
 * The handlers read and write metadata documents. The controller and the groups' leaders then act
 * on those documents.
 */
export class OperatorServices {
  readonly #options: OperatorServiceOptions;
  readonly recovery: RecoveryOperatorService;
  readonly #partitions: PartitionOperatorService;

  constructor(options: OperatorServiceOptions) {
    this.#options = options;
    this.recovery = new RecoveryOperatorService(options);
    this.#partitions = new PartitionOperatorService(options);
  }

  register(calls: NodeCalls): void {
    const { recovery } = this;
    const partitions = this.#partitions;
    const handlers: Handlers = {
      "cluster.status": () => this.#status(),
      "cluster.finishUpgrade": () => enableNewestFormat(this.#options.cluster),
      "nodes.list": () => this.#listNodes(),
      "nodes.remove": (request) => this.#removeNode(request),
      "nodes.setWorkerState": (request) => {
        const workerState = wordOf(request, "workerState", WORKER_STATES);
        return this.#setState(request, { workerState }, otherNodeIdsOf(request));
      },
      "nodes.setStorageState": (request) => {
        return this.#setState(request, {
          storageState: wordOf(request, "storageState", STORAGE_STATES),
        });
      },
      "partitions.list": () => partitions.list(),
      "partitions.placement": (request) => partitions.setPlacement(request),
      "partitions.pin": (request) => partitions.pin(request),
      "partitions.transfer": (request) => partitions.transfer(request),
      "partitions.unsafeRecover": (request) => recovery.unsafeRecover(request),
      "partitions.rebuild": (request) => recovery.rebuild(request),
      "partitions.balance": () => partitions.balance(),
      "config.get": () => partitions.getConfig(),
      "config.set": (request) => partitions.setConfig(request),
      "metadata.get": (request) => this.#getMetadata(request),
      "metadata.put": (request) => this.#putMetadata(request),
      "metadata.list": (request) => this.#listMetadata(request),
    };
    for (const service of Object.keys(handlers) as Handled[]) {
      calls.register(service, async (payload) => {
        const reply = await handlers[service](decodeJson(payload) as OperatorRequestBody);
        return encodeJson(reply);
      });
    }
  }

  /**
   * Returns the cluster's overall status: nodes with their reports, partitions and the metadata
   * group.
   */
  async #status(): Promise<StatusReply> {
    const { cluster, clusterName, describeProgram, scheduler } = this.#options;
    let reports = await requestLiveNodeReports(cluster);
    if (isChangingLeader(reports)) {
      await sleep(scheduler, LEADER_CHANGE_MS);
      reports = await requestLiveNodeReports(cluster);
    }
    const metadataLeader = leaderReportsByPartition(reports).get(METADATA_PARTITION);
    const nodes = cluster.membership.nodes().map(async (node) => {
      const report = reports.find(({ nodeId }) => nodeId === node.nodeId);
      if (report !== undefined || !node.isAlive) return { ...node, report };
      return { ...node, storeConditions: await requestStoreConditions(cluster.calls, node.nodeId) };
    });
    const partitions = await this.#partitions.rows(reports);
    return {
      clusterName,
      clusterFingerprint: cluster.membership.clusterFingerprint.toString(),
      answeredBy: cluster.membership.self.nodeId,
      nodes: await Promise.all(nodes),
      metadata: metadataLeader && {
        leaderNode: metadataLeader.nodeId,
        term: metadataLeader.term,
        voters: metadataLeader.voters,
        learners: metadataLeader.learners,
      },
      partitions,
      bytesToCopy: await this.#partitions.bytesToCopy(partitions),
      smallQuorum: await this.#partitions.describeSmallQuorum(),
      format: cluster.format,
      ...(await describeProgram?.()),
    };
  }

  async #listNodes(): Promise<OperatorReplies["nodes.list"]> {
    const { cluster } = this.#options;
    const reports = await requestLiveNodeReports(cluster);
    // Read this node's copy of the partition table, which needs no quorum: operators need the node
    // list most when the quorum is lost.
    const document = await cluster.metadata.get(PARTITION_TABLE_DOCUMENT);
    const table = document && decodePartitionTable(document.contents, document.version);
    const nodes = cluster.membership.nodes();
    const needed = findNeededVotes(nodes, metadataVotersOf(reports));
    return {
      nodes: nodes.map((node) => {
        const report = reports.find(({ nodeId }) => nodeId === node.nodeId);
        const led = report?.replicas.filter(
          ({ role, partitionId }) => role === "leader" && partitionId !== METADATA_PARTITION,
        );
        return {
          ...node,
          uptimeMs: report?.uptimeMs,
          storage: report?.storageState,
          isStopping: report?.isStopping ?? false,
          leaders: led?.length,
          replicas: table === undefined ? 0 : replicasOn(table, node.nodeId),
          isVoteNeeded: needed.includes(node.nodeId) || undefined,
        };
      }),
    };
  }

  async #removeNode(request: OperatorRequestBody): Promise<OperatorReplies["nodes.remove"]> {
    const nodeId = readWholeNumber(request, "nodeId");
    const isDead = this.#findNode(nodeId)?.isAlive === false;
    if (isDead && replicasOn(await this.#table(), nodeId) > 0) {
      return this.#removeDeadNode(nodeId, request["force"] === true);
    }
    await this.#requireEmpty(nodeId);
    await this.#editNodes((document) => {
      const record = nodeIn(document, nodeId);
      if (document.nodes.length === 1) {
        throw new ClusterError("INVALID_REQUEST", "The last node cannot be removed");
      }
      return withNode(document, { ...record, workerState: "disabled" });
    });
    await this.#untilVoteless(nodeId);
    // Check again that the node has no replicas: it may have got some before it was disabled, or
    // because it was enabled again meanwhile.
    await this.#requireEmpty(nodeId);
    await this.#editNodes((document) => {
      if (nodeIn(document, nodeId).workerState === "disabled") return withoutNode(document, nodeId);
      throw new ClusterError("CONFLICT", `Node ${nodeId} was enabled while it was being removed`);
    });
    return { nodeId };
  }

  /**
   * Marks a dead node as gone. The controller then replaces its replicas and drops it, which may
   * outlast this call.
   */
  async #removeDeadNode(nodeId: number, force: boolean): Promise<OperatorReplies["nodes.remove"]> {
    const { cluster, scheduler } = this.#options;
    requireReplaceable(nodeId, await this.#partitions.rows(await requestLiveNodeReports(cluster)));
    await this.#setState({ nodeId, force }, { storageState: "gone" });
    for (let i = 0; i < VOTE_CHECKS_MAX; i++) {
      if (this.#findNode(nodeId) === undefined) return { nodeId };
      await sleep(scheduler, VOTE_CHECK_MS);
    }
    const replicas = replicasOn(await this.#table(), nodeId);
    throw new ClusterError(
      "NODE_IN_USE",
      `Other nodes are replacing the last ${replicas} replicas of node ${nodeId}. It is removed ` +
        'when they have finished, which "stet nodes list" shows',
      { details: { nodeId, replicas } },
    );
  }

  #findNode(nodeId: number) {
    return this.#options.cluster.membership.nodes().find((node) => node.nodeId === nodeId);
  }

  async #requireEmpty(nodeId: number): Promise<void> {
    const count = replicasOn(await this.#table(), nodeId);
    if (count === 0) return;
    throw new ClusterError(
      "NODE_IN_USE",
      `Node ${nodeId} holds ${count} replicas. Drain it first`,
      { details: { nodeId, replicas: count } },
    );
  }

  /**
   * Waits until a node is no longer a voter of the metadata group. Removing the node while it still
   * votes could leave that group without a quorum.
   */
  async #untilVoteless(nodeId: number): Promise<void> {
    const { cluster, scheduler } = this.#options;
    for (let i = 0; i < VOTE_CHECKS_MAX; i++) {
      if (!holdsMetadataVote(nodeId, await requestLiveNodeReports(cluster))) return;
      await sleep(scheduler, VOTE_CHECK_MS);
    }
    throw new ClusterError(
      "CONFLICT",
      `Node ${nodeId} still votes on the metadata: too few others are running. Try again`,
    );
  }

  /**
   * @param otherNodeIds these change in the same write, or none does. Between two writes, the
   *   controller would move replicas from one node of a drain to the next.
   */
  async #setState(
    request: OperatorRequestBody,
    change: Partial<Pick<NodeRecord, "workerState" | "storageState">>,
    otherNodeIds: readonly number[] = [],
  ): Promise<ChangedNodeReply> {
    const nodeId = readWholeNumber(request, "nodeId");
    const { replication } = await this.#table();
    await this.#editNodes((document) => {
      const next = [nodeId, ...otherNodeIds].reduce(
        (edited, id) => withNode(edited, { ...nodeIn(edited, id), ...change }),
        document,
      );
      const before = document.nodes.filter(mayHoldReplicas);
      const hosts = oneNodePerMachine(next.nodes.filter(mayHoldReplicas));
      const zones = hosts.map(({ location }) => location);
      const refusal = explainImpossibleReplication(
        replication,
        zones,
        nodesOrMachinesLabel(before),
      );
      const isLess = hosts.length < oneNodePerMachine(before).length;
      if (isLess && refusal !== undefined && request["force"] !== true) {
        throw new ClusterError("REPLICATION_UNSATISFIABLE", refusal);
      }
      return next;
    });
    return { nodeId, ...change };
  }

  #editNodes(edit: (document: NodesDocument) => NodesDocument): Promise<number> {
    return editDocument(this.#options.cluster.metadata, NODES_DOCUMENT, (document) => {
      if (document === undefined) throw new ClusterError("NOT_PROVISIONED", "There are no nodes");
      return encodeNodesDocument(edit(decodeNodesDocument(document.contents)));
    });
  }

  async #table(): Promise<PlacementTable> {
    return requirePartitionTable(
      await this.#options.cluster.metadata.getLatest(PARTITION_TABLE_DOCUMENT),
    );
  }

  /**
   * Returns a document as base64. The nodes document and the partition table are also returned
   * decoded.
   */
  async #getMetadata(request: OperatorRequestBody): Promise<MetadataDocumentReply> {
    const name = textOf(request, "name");
    if (this.#options.secretDocuments?.includes(name)) {
      throw new ClusterError("INVALID_REQUEST", `"${name}" holds keys, which no node shows`);
    }
    const document = await this.#options.cluster.metadata.getLatest(name);
    if (document === undefined) return { name, version: 0 };
    const { version, contents } = document;
    const base64 = Buffer.from(contents).toString("base64");
    if (name === NODES_DOCUMENT)
      return { name, version, base64, value: decodeNodesDocument(contents) };
    if (name !== PARTITION_TABLE_DOCUMENT) return { name, version, base64 };
    const table = decodePartitionTable(contents, version);
    const value = JSON.parse(JSON.stringify(table, bigintsAsText));
    return { name, version, base64, value };
  }

  /** Replaces a document with the given bytes, or with the encoding of the given value. */
  async #putMetadata(request: OperatorRequestBody): Promise<OperatorReplies["metadata.put"]> {
    const { metadata } = this.#options.cluster;
    const name = textOf(request, "name");
    const version = readWholeNumber(request, "version");
    const contents = contentsOf(name, request);
    const present = (await metadata.getLatest(name))?.version ?? 0;
    if (request["isDryRun"] === true && present === version) return { isWritten: false, version };
    const result =
      present === version
        ? await metadata.put(name, contents, version)
        : { isWritten: false, version: present };
    if (!result.isWritten) {
      throw new ClusterError("CONFLICT", `"${name}" is at version ${result.version} by now`);
    }
    return result;
  }

  async #listMetadata(request: OperatorRequestBody): Promise<OperatorReplies["metadata.list"]> {
    const prefix = typeof request["prefix"] === "string" ? request["prefix"] : "";
    return { names: await this.#options.cluster.metadata.list(prefix) };
  }
}

function replicasOn({ partitions }: PlacementTable, nodeId: number): number {
  return partitions.filter((partition) =>
    allReplicas(partition).some((replica) => replica.nodeId === nodeId),
  ).length;
}

function nodeIn(document: NodesDocument, nodeId: number): NodeRecord {
  const record = findNode(document, nodeId);
  if (record === undefined) {
    throw new ClusterError("NODE_UNKNOWN", `The cluster has no node ${nodeId}`);
  }
  return record;
}

/**
 * Returns the contents that a request gives for a document. For the cluster's own documents, it
 * refuses a value that is not valid in their format.
 */
function contentsOf(name: string, request: OperatorRequestBody): Uint8Array {
  const { value } = request;
  if (value === undefined) return Buffer.from(textOf(request, "base64"), "base64");
  if (name !== NODES_DOCUMENT && name !== PARTITION_TABLE_DOCUMENT) {
    return encodeJson(value);
  }
  try {
    if (name === NODES_DOCUMENT) {
      const contents = encodeNodesDocument(value as NodesDocument);
      decodeNodesDocument(contents);
      return contents;
    }
    const table = JSON.parse(JSON.stringify(value), keysAsNumbers) as PlacementTable;
    routingTableOf(table);
    return encodePartitionTable(table);
  } catch (cause) {
    const reason = errorMessage(cause);
    const text = `The value is no document "${name}": ${reason}`;
    throw new ClusterError("INVALID_REQUEST", text, { cause });
  }
}

function keysAsNumbers(key: string, value: unknown): unknown {
  return (key === "start" || key === "end") && typeof value === "string" ? BigInt(value) : value;
}

function bigintsAsText(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? value.toString() : value;
}

function textOf(request: OperatorRequestBody, name: string): string {
  const value = request[name];
  if (typeof value === "string" && value !== "") return value;
  throw new ClusterError("INVALID_REQUEST", `"${name}" is a text`);
}

function otherNodeIdsOf({ otherNodeIds = [] }: OperatorRequestBody): readonly number[] {
  if (Array.isArray(otherNodeIds) && otherNodeIds.every(Number.isInteger)) return otherNodeIds;
  throw new ClusterError("INVALID_REQUEST", '"otherNodeIds" is a list of whole numbers');
}

function wordOf<T extends string>(
  request: OperatorRequestBody,
  name: string,
  words: readonly T[],
): T {
  const word = words.find((candidate) => candidate === request[name]);
  if (word !== undefined) return word;
  throw new ClusterError("INVALID_REQUEST", `"${name}" is one of ${words.join(", ")}`);
}
