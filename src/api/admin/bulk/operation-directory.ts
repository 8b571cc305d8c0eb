import { decodeJson, encodeJson } from "#base/json-bytes";
import type { BulkOperationStatus } from "#core/api-types/bulk";
import type { InvocationId } from "#core/model/index";
import { AdminError } from "../admin-error.ts";
import type { BulkOperationRun } from "./operation-run.ts";
import { BulkOperationQueue } from "./operation-service.ts";

/** The cluster's nodes, as `BulkOperationDirectory` needs them to find bulk operations. */
export interface BulkOperationPeers {
  /** The id of this node. */
  readonly nodeId: number;
  /** Returns the ids of all nodes, including this node. */
  nodeIds(): readonly number[];
  /** Sends a request to another node, which handles it in `BulkOperationDirectory.answer`. */
  ask(nodeId: number, request: Uint8Array): Promise<Uint8Array>;
}

/** A request from one node to another about its bulk operations. */
type PeerRequest =
  { readonly about: "all" } | { readonly about: "view" | "stop" | "failed"; readonly id: string };

interface PeerResponses {
  readonly all: readonly BulkOperationStatus[];
  readonly view: BulkOperationStatus | undefined;
  readonly stop: BulkOperationStatus | undefined;
  /** The invocations for which the operation failed. */
  readonly failed: readonly InvocationId[] | undefined;
}

/** Matches an operation id. The number in it is the id of the node that runs the operation. */
const ID = /^op_(\d{1,9})_[0-9a-f]+$/;

/**
 * Finds bulk operations on any node, because each request of a client may reach a different node.
 */
export class BulkOperationDirectory {
  readonly #operations = new BulkOperationQueue();
  readonly #peers: BulkOperationPeers;

  constructor(peers: BulkOperationPeers) {
    this.#peers = peers;
  }

  /**
   * Queues an operation on this node.
   *
   * @throws AdminError if too many operations are waiting
   */
  add(run: BulkOperationRun): void {
    this.#operations.add(run);
  }

  close(): void {
    this.#operations.close();
  }

  idOf(random: Uint8Array): string {
    return `op_${this.#peers.nodeId}_${Buffer.from(random).toString("hex")}`;
  }

  /**
   * Reads an operation, stops it or lists its failed invocations, on the node that runs it.
   * @throws AdminError if no node has the operation
   */
  async find<About extends "view" | "stop" | "failed">(
    about: About,
    id: string,
  ): Promise<NonNullable<PeerResponses[About]>> {
    const nodeId = Number(ID.exec(id)?.[1]);
    const isKnown = this.#peers.nodeIds().includes(nodeId);
    const found = isKnown ? await this.#ask<About>(nodeId, { about, id }) : undefined;
    if (found !== undefined && found !== null) return found;
    throw new AdminError(
      "OPERATION_NOT_FOUND",
      `There is no operation '${id}'; a node forgets its operations when it stops`,
    );
  }

  /** Returns the operations of all nodes that respond, newest first. */
  async list(): Promise<readonly BulkOperationStatus[]> {
    const requested = this.#peers.nodeIds().map((nodeId) => this.#ask<"all">(nodeId, ALL));
    const answered = await Promise.allSettled(requested);
    return answered
      .flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []))
      .sort((left, right) => right.created_at.localeCompare(left.created_at));
  }

  answer(request: Uint8Array): Uint8Array {
    const requested = decodeJson<PeerRequest>(request);
    return encodeJson(this.#answer(requested) ?? null);
  }

  async #ask<About extends PeerRequest["about"]>(
    nodeId: number,
    request: PeerRequest,
  ): Promise<PeerResponses[About]> {
    if (nodeId === this.#peers.nodeId) return this.#answer(request) as PeerResponses[About];
    const reply = await this.#peers.ask(nodeId, encodeJson(request));
    return decodeJson<PeerResponses[About]>(reply);
  }

  #answer(request: PeerRequest): PeerResponses[PeerRequest["about"]] {
    if (request.about === "all") return this.#operations.runs.map((run) => run.view());
    const run = this.#operations.runs.find(({ id }) => id === request.id);
    if (request.about === "failed") return run?.failed;
    if (request.about === "stop") run?.stop();
    return run?.view();
  }
}

const ALL = { about: "all" } as const;
