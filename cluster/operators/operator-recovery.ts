import { ClusterError } from "#base/cluster-error";
import { encodeJson } from "#base/json-bytes";
import { editDocument } from "../metadata/edit-document.ts";
import type { MetadataDocument } from "../metadata/metadata.ts";
import { RECOVER_ALONE_SERVICE, requestLiveNodeReports } from "../placement/controller.ts";
import {
  allReplicas,
  type PartitionPlacement,
  withFreshReplica,
} from "../placement/placement-table.ts";
import type { OperatorServiceOptions } from "./operator-services.ts";
import type { ChangedPartitionReply, RecoverReply, SurvivingReplicaReply } from "./replies.ts";
import {
  allVotersOf,
  rankRecoveryCandidates,
  runningReplicasOf,
  type SurvivingReplica,
  survivorsFormQuorum,
} from "./survivors.ts";
import {
  editPartition,
  type OperatorRequestBody,
  readPartitionTable,
  readWholeNumber,
  requirePartition,
  requireReplicaOnNode,
} from "./table-editor.ts";

/**
 * Timeout of the recovery call to the surviving replica, which may need a while to load its state.
 * The CLI's own timeout is slightly longer.
 */
const RECOVER_TIMEOUT_MS = 8_000;
/** Name of the document that records unsafe recoveries. */
const RECOVERIES_DOCUMENT = "unsafe_recoveries";

/** Handles operators' calls for replicas that are corrupt or lost. */
export class RecoveryOperatorService {
  readonly #options: OperatorServiceOptions;

  constructor(options: OperatorServiceOptions) {
    this.#options = options;
  }

  /**
   * Replaces a replica with an empty one on the same node, which then copies all data from the
   * leader.
   * @throws ClusterError `CONFLICT` if too few other replicas are alive, or the members are already
   *   changing
   */
  async rebuild(request: OperatorRequestBody): Promise<ChangedPartitionReply> {
    const partitionId = readWholeNumber(request, "partitionId");
    const nodeId = readWholeNumber(request, "nodeId");
    const { cluster } = this.#options;
    const living = new Set(
      cluster.membership
        .nodes()
        .filter(({ isAlive }) => isAlive)
        .map((node) => node.nodeId),
    );
    return editPartition(cluster.metadata, partitionId, (partition) => {
      requireReplicaOnNode(partition, nodeId);
      const { replicas, leaving } = partition;
      const others = replicas.filter(
        (other) => other.nodeId !== nodeId && living.has(other.nodeId),
      );
      if (leaving.length === 0 && others.length > replicas.length / 2) {
        return withFreshReplica(partition, nodeId);
      }
      throw new ClusterError(
        "CONFLICT",
        `Partition ${partitionId} cannot spare its replica on node ${nodeId} now`,
      );
    });
  }

  /**
   * Last resort after a majority of a partition's replicas is permanently lost. The surviving
   * replica with the newest log continues alone, and new replicas are created from it.
   *
   * All nodes then ignore the replicas that were given up. If a majority of those returns and forms
   * a quorum, anything that they accept before they have seen the new table is lost.
   *
   * The call can be repeated after any interruption, since the group's own membership shows whether
   * it still lacks a majority. Other survivors keep their data until the chosen replica leads.
   * @throws ClusterError `CONFLICT` while a majority is reachable or a node's replica is not
   *   running, `INVALID_REQUEST` without `acceptDataLoss`
   */
  async unsafeRecover(request: OperatorRequestBody): Promise<RecoverReply> {
    const { cluster } = this.#options;
    const { metadata } = cluster;
    const partitionId = readWholeNumber(request, "partitionId");
    if (request["acceptDataLoss"] !== true) {
      throw new ClusterError("INVALID_REQUEST", 'Nothing is done without "acceptDataLoss": true');
    }
    const partition = requirePartition(await readPartitionTable(metadata), partitionId);
    const reports = await requestLiveNodeReports(cluster);
    const present = runningReplicasOf(partition, reports);
    const found = rankRecoveryCandidates(present);
    const survivors = found.map(describeSurvivor);
    checkNames(request["survivors"], { present, survivors }, partition);
    const { nodeId: wanted } = request;
    const best = found.find(({ nodeId }) => wanted === undefined || nodeId === wanted);
    if (best === undefined) {
      const empty = present.filter(({ nodeId }) => wanted === undefined || nodeId === wanted);
      throw noSurvivorError(partitionId, empty, wanted);
    }
    // Use the membership of the newest log, since other logs may hold an outdated one.
    if (survivorsFormQuorum(found[0] ?? best, found)) {
      const text = `A majority of partition ${partitionId} is reachable: it needs no recovery`;
      throw new ClusterError("CONFLICT", text);
    }
    const recoveredFrom = describeSurvivor(best);
    const answering = new Set(reports.map(({ nodeId }) => nodeId));
    requireRunningReplicas(partition, answering, present);
    await editPartition(metadata, partitionId, (current) => {
      const all = allReplicas(current);
      const staying = all.filter(({ replicaId }) => replicaId === best.replicaId);
      if (staying.length === 0) {
        throw new ClusterError(
          "CONFLICT",
          `Partition ${partitionId} has just been moved; try again`,
        );
      }
      const others = all.filter(({ replicaId }) => replicaId !== best.replicaId);
      const leaving = others.filter(({ nodeId }) => answering.has(nodeId));
      return { ...current, replicas: staying, leaving };
    });
    const lost = allVotersOf(best).length - 1;
    await editDocument(metadata, RECOVERIES_DOCUMENT, (document) =>
      appendRecovery(document, { partitionId, ...recoveredFrom, lost }),
    );
    const target = { nodeId: best.nodeId, service: RECOVER_ALONE_SERVICE };
    const payload = encodeJson({ partitionId, voters: best.voters });
    await cluster.calls.call(target, payload, { timeoutMs: RECOVER_TIMEOUT_MS });
    return { partitionId, survivors, recoveredFrom };
  }
}

/**
 * A replica that starts later may have the newest log. With others it may also elect a leader,
 * whose writes the recovered replica would discard.
 */
function requireRunningReplicas(
  partition: PartitionPlacement,
  answering: ReadonlySet<number>,
  present: readonly SurvivingReplica[],
): void {
  // During a rebuild, the table lists two replicas of a node, which runs only the newer one.
  const late = allReplicas(partition).find(
    ({ nodeId }) => answering.has(nodeId) && present.every((replica) => replica.nodeId !== nodeId),
  );
  if (late === undefined) return;
  throw new ClusterError(
    "CONFLICT",
    `Node ${late.nodeId} answers, but its replica of partition ${partition.partitionId} does not ` +
      "run. Wait until it has started, or mend what that node's health reports",
  );
}

/** @param wanted the node that the operator has chosen, if any */
function noSurvivorError(partitionId: number, empty: readonly SurvivingReplica[], wanted: unknown) {
  const where = wanted === undefined ? "" : ` on node ${wanted}`;
  const nodes = empty.map(({ nodeId }) => `node ${nodeId}`).join(" and ");
  const text =
    empty.length === 0
      ? `No replica of partition ${partitionId} answers${where}. Start a node that has one, or ` +
        "restore a backup if no copy is left"
      : `Partition ${partitionId} has only an empty replica on ${nodes}. Recover it from a node ` +
        "that has its data, or restore a backup";
  return new ClusterError("NODE_UNREACHABLE", text);
}

function describeSurvivor({
  nodeId,
  replicaId,
  lastTerm,
  lastIndex,
}: SurvivingReplica): SurvivingReplicaReply {
  return { nodeId, replicaId, lastTerm, lastIndex };
}

/**
 * Throws if the surviving replicas that the operator has listed do not match those that respond.
 * The list may also name replicas that have no data.
 */
function checkNames(
  names: unknown,
  {
    present,
    survivors,
  }: {
    readonly present: readonly SurvivingReplica[];
    readonly survivors: readonly SurvivingReplicaReply[];
  },
  { replicas }: PartitionPlacement,
): void {
  if (!Array.isArray(names)) return;
  const missing = names.find((name) => present.every(({ nodeId }) => nodeId !== name));
  if (missing !== undefined) {
    throw new ClusterError("NODE_UNREACHABLE", `No replica answers on node ${missing}`);
  }
  // The operator need not list replicas that are being removed, since some CLI versions do not show
  // them.
  const unnamed = survivors.find(
    ({ nodeId, replicaId }) =>
      !names.includes(nodeId) && replicas.some((replica) => replica.replicaId === replicaId),
  );
  if (unnamed === undefined) return;
  const text = `Node ${unnamed.nodeId} has a replica, too: name all survivors`;
  throw new ClusterError("CONFLICT", text, { details: { ...unnamed } });
}

/**
 * Appends a recovery to the document as one JSON line. Returns `undefined` for a repeated recovery,
 * whose line is already there.
 */
function appendRecovery(
  document: MetadataDocument | undefined,
  recovery: object,
): Uint8Array | undefined {
  const before = document === undefined ? "" : new TextDecoder().decode(document.contents);
  const line = JSON.stringify(recovery);
  return before.split("\n").includes(line)
    ? undefined
    : new TextEncoder().encode(`${before}${line}\n`);
}
