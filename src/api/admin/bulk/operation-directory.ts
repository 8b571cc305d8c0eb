import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Operation } from "#core/api-types/bulk";
import type { InvocationId } from "#core/model/index";
import { AdminError } from "../admin-error.ts";
import type { OperationRun } from "./operation-run.ts";
import { OperationService } from "./operation-service.ts";

/** The nodes of the cluster, as operations need them. */
export interface Peers {
  /** Of this node. */
  readonly nodeId: number;
  /** Of all nodes, this one included. */
  nodeIds(): readonly number[];
  /** Has another node answer a question, with `OperationDirectory.answer`. */
  ask(nodeId: number, question: Uint8Array): Promise<Uint8Array>;
}

/** What one node asks another. */
type Question =
  | { readonly about: "all" }
  | { readonly about: "view" | "stop" | "failed"; readonly id: string };

interface Answers {
  readonly all: readonly Operation[];
  readonly view: Operation | undefined;
  readonly stop: Operation | undefined;
  /** Those that the operation was refused. */
  readonly failed: readonly InvocationId[] | undefined;
}

/** The number is that of the node which has the operation. */
const ID = /^op_(\d{1,9})_[0-9a-f]+$/;

/** Finds operations wherever they run: clients may reach another node with each request. */
export class OperationDirectory {
  readonly #operations = new OperationService();
  readonly #peers: Peers;

  constructor(peers: Peers) {
    this.#peers = peers;
  }

  /** Runs an operation on this node, when its turn comes. @throws AdminError if too many wait */
  add(run: OperationRun): void {
    this.#operations.add(run);
  }

  close(): void {
    this.#operations.close();
  }

  idOf(random: Uint8Array): string {
    return `op_${this.#peers.nodeId}_${Buffer.from(random).toString("hex")}`;
  }

  /** Asks the node that has an operation. @throws AdminError if none has it */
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

  /** Those of all nodes that answer, the latest first. */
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
