import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Operation } from "#core/api-types/bulk";
import type { InvocationId } from "#core/model/index";
import { AdminError } from "../admin-error.ts";
import type { OperationRun } from "./operation-run.ts";
import { OperationService } from "./operation-service.ts";

/** The cluster's nodes, as `OperationDirectory` needs them to find bulk operations. */
export interface Peers {
  /** The id of this node. */
  readonly nodeId: number;
  /** Returns the ids of all nodes, including this node. */
  nodeIds(): readonly number[];
  /** Sends a request to another node, which handles it in `OperationDirectory.answer`. */
  ask(nodeId: number, question: Uint8Array): Promise<Uint8Array>;
}

/** A request from one node to another about its bulk operations. */
type Question =
  | { readonly about: "all" }
  | { readonly about: "view" | "stop" | "failed"; readonly id: string };

interface Answers {
  readonly all: readonly Operation[];
  readonly view: Operation | undefined;
  readonly stop: Operation | undefined;
  /** The invocations for which the operation failed. */
  readonly failed: readonly InvocationId[] | undefined;
}

/** Matches an operation id. The number in it is the id of the node that runs the operation. */
const ID = /^op_(\d{1,9})_[0-9a-f]+$/;

/**
 * Finds bulk operations on any node, because each request of a client may reach a different node.
 */
export class OperationDirectory {
  readonly #operations = new OperationService();
  readonly #peers: Peers;

  constructor(peers: Peers) {
    this.#peers = peers;
  }

  /**
   * Queues an operation on this node.
   *
   * @throws AdminError if too many operations are waiting
   */
  add(run: OperationRun): void {
    this.#operations.add(run);
  }

  close(): void {
    this.#operations.close();
  }

  idOf(random: Uint8Array): string {
    return `op_${this.#peers.nodeId}_${Buffer.from(random).toString("hex")}`;
  }

  /**
   * Sends a request about an operation to the node that runs it.
   *
   * @throws AdminError if no node has the operation
   */
  async find<About extends "view" | "stop" | "failed">(
    about: About,
    id: string,
  ): Promise<NonNullable<Answers[About]>> {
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
  async list(): Promise<readonly Operation[]> {
    const asked = this.#peers.nodeIds().map((nodeId) => this.#ask<"all">(nodeId, ALL));
    const answered = await Promise.allSettled(asked);
    return answered
      .flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []))
      .sort((left, right) => right.created_at.localeCompare(left.created_at));
  }

  answer(question: Uint8Array): Uint8Array {
    const asked = decodeJson<Question>(question);
    return encodeJson(this.#answer(asked) ?? null);
  }

  async #ask<About extends Question["about"]>(
    nodeId: number,
    question: Question,
  ): Promise<Answers[About]> {
    if (nodeId === this.#peers.nodeId) return this.#answer(question) as Answers[About];
    const reply = await this.#peers.ask(nodeId, encodeJson(question));
    return decodeJson<Answers[About]>(reply);
  }

  #answer(question: Question): Answers[Question["about"]] {
    if (question.about === "all") return this.#operations.runs.map((run) => run.view());
    const run = this.#operations.runs.find(({ id }) => id === question.id);
    if (question.about === "failed") return run?.failed;
    if (question.about === "stop") run?.stop();
    return run?.view();
  }
}

const ALL = { about: "all" } as const;
