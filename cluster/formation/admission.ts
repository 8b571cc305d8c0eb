import { assertPresent } from "#base/assert";
import { ClusterError } from "#base/cluster-error";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeCalls, NodeCallsByAddress } from "#transport";
import { INTRODUCE_SERVICE, JOIN_SERVICE, type JoinReply } from "../membership/first-contact.ts";
import type { IntroductionReply } from "../membership/founder-choice.ts";
import {
  decodeNodesDocument,
  encodeNodesDocument,
  NODES_DOCUMENT,
  type NodesDocument,
} from "../membership/nodes-document.ts";
import {
  type NodeRegistration,
  type RegistrationResult,
  registerNode,
} from "../membership/register-node.ts";
import { editDocument } from "../metadata/edit-document.ts";
import type { Metadata, MetadataDocument } from "../metadata/metadata.ts";
import {
  decodePartitionTable,
  encodePartitionTable,
  PARTITION_TABLE_DOCUMENT,
} from "../placement/partition-table-codec.ts";
import type { Replication } from "../placement/replication.ts";
import { readRestoreOrigin } from "./cluster-seed.ts";
import { replicationAfterGrowth } from "./first-growth.ts";

/** A node's request to join, which may be forwarded to the leader of the metadata group. */
interface ForwardedRegistration extends NodeRegistration {
  /** Set once the registration has been forwarded, so that it is not forwarded again. */
  readonly isForwarded?: boolean;
}

export interface NodeAdmissionOptions {
  readonly calls: NodeCalls & NodeCallsByAddress;
  readonly metadata: Metadata;
  readonly clusterFingerprint: bigint;
  readonly nodeId: number;
  readonly defaultReplication: Replication | undefined;
  /** Node that leads the metadata group, when one is known. */
  leaderNode(): number | undefined;
  /** Whether this node, as the metadata leader, has seen the given node dead for a while. */
  isSurelyDead(nodeId: number): boolean;
}

const FORWARD_TIMEOUT_MS = 1_200;
const REACH_TIMEOUT_MS = 500;

/**
 * Admits nodes to the cluster. Any member accepts a registration and forwards it to the metadata
 * leader, which decides because it tracks which nodes are alive.
 */
export class NodeAdmission {
  readonly #options: NodeAdmissionOptions;

  constructor(options: NodeAdmissionOptions) {
    this.#options = options;
  }

  /** Handles a call of the service `cluster.join`. */
  async answer(payload: Uint8Array): Promise<Uint8Array> {
    const registration = decodeJson(payload) as ForwardedRegistration;
    if (typeof registration.nodeName !== "string" || registration.nodeName === "") {
      throw new ClusterError("INVALID_REQUEST", "A node that joins has a name");
    }
    const document = await this.#options.metadata.get(NODES_DOCUMENT);
    const { directoryId, isForwarded } = registration;
    const nodes = document === undefined ? [] : decodeNodesDocument(document.contents).nodes;
    const isKnown = isForwarded === true || nodes.some((each) => each.directoryId === directoryId);
    if (!isKnown) await this.#checkAddress(registration);
    return encodeJson(await this.register(registration));
  }

  /**
   * Refuses a node that is not reachable at its advertised address. As a member, it would get
   * replicas that never respond.
   */
  async #checkAddress({ address, nodeName, directoryId }: NodeRegistration): Promise<void> {
    if (address === "") return;
    const target = { address, service: INTRODUCE_SERVICE };
    const options = { timeoutMs: REACH_TIMEOUT_MS };
    let reason: string;
    let remedy = "Correct its advertised-address";
    try {
      const reply = await this.#options.calls.callAddress(target, encodeJson({}), options);
      const { candidate } = decodeJson(reply) as IntroductionReply;
      if (candidate?.directoryId === directoryId) return;
      reason = "another node answers there";
    } catch (error) {
      const { code, message } = error as ClusterError;
      if (code !== "NODE_UNREACHABLE" && code !== "CALL_TIMED_OUT") return;
      reason = message;
      if (code === "CALL_TIMED_OUT") remedy += ", or wait if the network is slow";
    }
    const text = `The cluster cannot reach node "${nodeName}" at ${address}: ${reason}`;
    throw new ClusterError("CONFLICT", `${text}. ${remedy}`);
  }

  /** Registers a new node, or updates the record of a member. */
  async register(registration: ForwardedRegistration): Promise<JoinReply> {
    const { calls, nodeId } = this.#options;
    const leaderNode = this.#options.leaderNode();
    if (leaderNode === nodeId) return this.#decide(registration);
    if (leaderNode === undefined || registration.isForwarded === true) {
      throw new ClusterError("NOT_LEADER", "The metadata group has no leader here; try again");
    }
    const payload = encodeJson({ ...registration, isForwarded: true });
    const target = { nodeId: leaderNode, service: JOIN_SERVICE };
    const reply = await calls.call(target, payload, { timeoutMs: FORWARD_TIMEOUT_MS });
    return decodeJson(reply) as JoinReply;
  }

  #apply(document: NodesDocument, registration: NodeRegistration): RegistrationResult {
    return registerNode(document, registration, {
      isTaken: (nodeId) => nodeId === this.#options.nodeId || !this.#options.isSurelyDead(nodeId),
    });
  }

  /** This precedes the registration, which the node repeats after a crash in between. */
  async #raiseReplicationFor(registration: NodeRegistration): Promise<void> {
    const { metadata, defaultReplication } = this.#options;
    const nodes = await metadata.get(NODES_DOCUMENT);
    if (nodes === undefined) return;
    const before = decodeNodesDocument(nodes.contents);
    const result = this.#apply(before, registration);
    if (result.kind === "refused") return;
    const change = { before, after: result.document };
    const raise = (document: MetadataDocument | undefined) => {
      if (document === undefined) {
        // The machines that a new cluster expects get the replication that was requested for them.
        if (before.settings.expectedNodes > 1) return undefined;
        if (!replicationAfterGrowth(change, before.settings, defaultReplication)) return undefined;
        throw new ClusterError("NOT_PROVISIONED", "The cluster is still being provisioned");
      }
      const table = decodePartitionTable(document.contents, document.version);
      const replication = replicationAfterGrowth(change, table.replication, defaultReplication);
      return replication && encodePartitionTable({ ...table, replication });
    };
    // Most registrations change nothing, which the local copy shows without a round trip.
    if (raise(await metadata.get(PARTITION_TABLE_DOCUMENT)) === undefined) return;
    await editDocument(metadata, PARTITION_TABLE_DOCUMENT, raise);
  }

  async #decide(registration: NodeRegistration): Promise<JoinReply> {
    const { metadata, clusterFingerprint } = this.#options;
    await this.#raiseReplicationFor(registration);
    let result: RegistrationResult | undefined;
    await editDocument(metadata, NODES_DOCUMENT, (document) => {
      if (document === undefined) {
        throw new ClusterError("NOT_PROVISIONED", "The cluster is still being provisioned");
      }
      const before = decodeNodesDocument(document.contents);
      result = this.#apply(before, registration);
      if (result.kind === "refused") throw new ClusterError(result.code, result.reason);
      return isSame(before, result.document) ? undefined : encodeNodesDocument(result.document);
    });
    const registered = assertPresent(result, "the document was edited");
    if (registered.kind === "refused") throw new ClusterError(registered.code, registered.reason);
    const { document, nodeId, isForcedIdBurnt } = registered;
    const seedOrigin = await readRestoreOrigin(metadata);
    return {
      ...(seedOrigin === undefined ? {} : { seedOrigin }),
      nodeId,
      clusterFingerprint: clusterFingerprint.toString(),
      isForcedIdBurnt,
      nodes: document.nodes.map(({ nodeId, address, machine }) => ({ nodeId, address, machine })),
    };
  }
}

function isSame(left: NodesDocument, right: NodesDocument): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}
