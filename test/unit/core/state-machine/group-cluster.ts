/** Partitions whose messages, timers and handlers a test moves itself. */
import type { FlowMetadataTexts } from "#core/model/flow/flow-metadata";
import {
  type AttemptEvent,
  decodeInputPayload,
  type InvocationId,
  type InvocationRequest,
  type InvocationResult,
  type InvocationStatus,
  invocationIdFromBytes,
  sha256,
} from "#core/model/index";
import { type Command, type PartitionRule, receiverIdOf } from "#core/state-machine/index";
import { groupedCall } from "#fixtures/grouped-calls";
import { WAIT_RULE } from "#fixtures/limit-partitions";
import { START_MS, type TestPartition } from "#fixtures/partition";
import { bytes, END, output, requestId } from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { CALL_GROUP_LAYOUT } from "#runtime/partition-store/rows/group-rows";
import { all, PlainCluster } from "../../backup/resize/plain-cluster.ts";

const decoder = new TextDecoder();

/** Ids are spread over all partitions, as those with idempotency keys are. */
export function idOf(name: string): InvocationId {
  return invocationIdFromBytes(sha256(bytes(name)).subarray(0, 24));
}

export function printed(result: InvocationResult): string {
  if (result.kind === "success") return decoder.decode(result.value);
  return `${result.failure.code} ${result.failure.message}`;
}

export class GroupCluster {
  plain: PlainCluster;
  nowMs = START_MS;
  /** What callers were told, by the ids of their calls. */
  readonly answers = new Map<InvocationId, InvocationResult[]>();

  constructor(plain: PlainCluster) {
    this.plain = plain;
  }

  /** Without `WAIT_RULE`, the partitions are of format 5. */
  static async start(partitionCount = 3, rules: readonly PartitionRule[] = [WAIT_RULE]) {
    const plain = await PlainCluster.empty(partitionCount);
    await plain.applyEverywhere({ kind: "update-rules", rules });
    return new GroupCluster(plain);
  }

  async apply(partition: TestPartition, command: Command): Promise<void> {
    partition.nowMs = this.nowMs;
    for (const effect of await partition.apply(command)) {
      if (effect.kind !== "reply" || effect.reply.kind !== "result") continue;
      const { invocationId, result } = effect.reply;
      this.answers.set(invocationId, [...(this.answers.get(invocationId) ?? []), result]);
    }
  }

  submit(request: InvocationRequest): Promise<void> {
    const partition = this.plain.of(request.id);
    const waits = requestId(1, partition.epoch);
    return this.apply(partition, { kind: "invoke", request, mode: "call", requestId: waits });
  }

  /** Makes a call, and lets it arrive in its group. */
  async call(
    name: string,
    texts: FlowMetadataTexts,
    input = `"${name}"`,
    change: Partial<InvocationRequest> = {},
  ): Promise<void> {
    await this.submit(groupedCall(idOf(name), texts, input, change));
    await this.settle();
  }

  answerOf(name: string): string | undefined {
    return this.answers.get(idOf(name))?.map(printed).join(" and ");
  }

  stop(kind: "cancel-invocation" | "kill-invocation", invocationId: InvocationId): Promise<void> {
    return this.apply(this.plain.of(invocationId), { kind, invocationId, requestId: undefined });
  }

  /** Delivers the oldest messages of a partition; without `isHeard`, they will be sent again. */
  async deliver(producer: number, countMax = Infinity, isHeard = true): Promise<boolean> {
    const sender = this.plain.partitions[producer] as TestPartition;
    const { outboxSequence, outboxTruncatedTo } = sender.store.outbox.numbers;
    if (outboxSequence === outboxTruncatedTo) return false;
    const items = (await all((await sender.tables()).outbox())).slice(0, countMax);
    for (const item of items) {
      const receiver = this.plain.of(receiverIdOf(item.message));
      await this.apply(receiver, { kind: "deliver", producer, items: [item] });
    }
    const upTo = items.at(-1)?.sequence;
    if (isHeard && upTo !== undefined) await this.apply(sender, { kind: "truncate-outbox", upTo });
    return upTo !== undefined;
  }

  async settle(): Promise<void> {
    for (let isMoving = true; isMoving;) {
      isMoving = false;
      for (const producer of this.plain.partitions.keys()) {
        if (await this.deliver(producer)) isMoving = true;
      }
    }
  }

  async fireTimers(partition: TestPartition): Promise<void> {
    const stored = await (await partition.tables()).timers(undefined, 1_000);
    const timers = stored.filter(({ timeMs }) => timeMs <= this.nowMs);
    if (timers.length > 0) await this.apply(partition, { kind: "fire-timers", timers });
  }

  async advance(ms: number): Promise<void> {
    this.nowMs += ms;
    for (const partition of this.plain.partitions) await this.fireTimers(partition);
    await this.settle();
  }

  async unfinished(): Promise<(readonly [InvocationId, InvocationStatus])[]> {
    const rows = this.plain.partitions.map(async (each) =>
      all((await each.tables()).invocations()),
    );
    return (await Promise.all(rows)).flat().filter(([, { kind }]) => kind !== "completed");
  }

  /** The input of each invocation that runs. */
  async running(): Promise<Map<InvocationId, string>> {
    const inputs = new Map<InvocationId, string>();
    for (const partition of this.plain.partitions) {
      for (const id of await (await partition.tables()).invokedAfter(undefined, 100_000)) {
        const [input] = await partition.entries(id);
        inputs.set(id, decoder.decode(input && decodeInputPayload(input.body)));
      }
    }
    return inputs;
  }

  async inputs(): Promise<string[]> {
    return [...(await this.running()).values()].sort();
  }

  async attempt(invocationId: InvocationId, ...events: readonly AttemptEvent[]): Promise<void> {
    const partition = this.plain.of(invocationId);
    const status = await partition.invocation(invocationId);
    const token = status?.kind === "invoked" ? status.token : 0;
    await this.apply(partition, { kind: "attempt-event", invocationId, token, events });
  }

  finish(invocationId: InvocationId, result: string): Promise<void> {
    return this.attempt(invocationId, output(result), END);
  }

  statusOf(name: string): Promise<InvocationStatus | undefined> {
    return this.plain.of(idOf(name)).invocation(idOf(name));
  }

  /** All that run return their input, unless told otherwise. */
  async finishAll(result?: string): Promise<void> {
    for (const [id, input] of await this.running()) await this.finish(id, result ?? input);
    await this.settle();
  }

  /** Unfinished calls, groups and timers; checks the invariants as well. */
  async leftovers(): Promise<unknown[]> {
    const left: unknown[] = await this.unfinished();
    for (const partition of this.plain.partitions) {
      await assertPartitionInvariants(partition);
      const tables = await partition.tables();
      left.push(...(await all(tables.scan(CALL_GROUP_LAYOUT))), ...(await all(tables.sinkPages())));
      left.push(...(await tables.timers(undefined, 9)));
    }
    return left;
  }
}
