import { encode } from "#base/wire-codec";
import type { NodeCalls } from "#cluster";
import type { CommandOf } from "#core/state-machine/index";
import type { DeliveryCallbacks } from "../leadership/outbox-shuffle.ts";
import {
  decodeLeaderResponse,
  outboxDeliveryCodec,
  outboxDeliveryResponseCodec,
  PARTITION_SERVICES,
} from "./call-codec.ts";
import { type LeaderDirectory, NONE_TRIED } from "./leader-directory.ts";

/** Sends messages of an outbox to leaders on other nodes. */
export class RemoteOutboxSender {
  readonly #calls: NodeCalls;
  readonly #directory: LeaderDirectory;
  /** By partition, the nodes that were tried in vain since a leader last responded. */
  readonly #tried = new Map<number, Set<number>>();

  constructor(calls: NodeCalls, directory: LeaderDirectory) {
    this.#calls = calls;
    this.#directory = directory;
  }

  /** Sends messages to the likely leader of a partition. Returns false if no candidate is left. */
  deliver(partitionId: number, command: CommandOf<"deliver">, outcome: DeliveryCallbacks): boolean {
    const tried = this.#tried.get(partitionId);
    const node = this.#directory.candidate(partitionId, tried ?? NONE_TRIED);
    if (node === undefined) {
      this.#tried.delete(partitionId);
      return false;
    }
    const payload = encode(outboxDeliveryCodec, { partitionId, command });
    this.#calls
      .call({ nodeId: node, service: PARTITION_SERVICES.deliver }, payload, {})
      .then((answer) => this.#takeAnswer(partitionId, { node, answer, outcome }))
      .catch(() => this.#takeFailure(partitionId, node, outcome));
    return true;
  }

  #takeAnswer(
    partitionId: number,
    from: {
      readonly node: number;
      readonly answer: Uint8Array;
      readonly outcome: DeliveryCallbacks;
    },
  ): void {
    const { node, answer, outcome } = from;
    const decoded = decodeLeaderResponse(outboxDeliveryResponseCodec, answer, partitionId);
    if ("notLeader" in decoded) {
      this.#takeFailure(partitionId, node, outcome);
      const { leaderNode } = decoded.notLeader;
      if (leaderNode !== undefined && leaderNode !== node) {
        this.#directory.learn(partitionId, leaderNode);
      }
      return;
    }
    this.#tried.delete(partitionId);
    this.#directory.learn(partitionId, node);
    if (decoded.value.isApplied) outcome.onApplied(decoded.value.cut);
    else outcome.onLost();
  }

  #takeFailure(partitionId: number, node: number, outcome: DeliveryCallbacks): void {
    this.#directory.forget(partitionId, node);
    const tried = this.#tried.get(partitionId) ?? new Set();
    this.#tried.set(partitionId, tried.add(node));
    outcome.onLost();
  }
}
