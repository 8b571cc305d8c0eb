/**
 * Delivers all pending messages between partitions before a resize moves rows. The messages cannot
 * move with the rows: they do not name the invocation that sent them, so its new partition is
 * unknown. And from another partition's outbox, they could arrive after that sender's later
 * messages.
 */

import { outboxMessageBytesOf } from "#core/records/command-kinds";
import { NEWEST_FORMAT } from "#core/records/formats";
import { type LogRecordPosition, receiverIdOf } from "#core/state-machine/index";
import { applyRecordOffline } from "#runtime/partition/backup/restore-image";
import {
  createCacheBudgets,
  PartitionStore,
  PartitionTables,
  StoreFlusher,
} from "#runtime/partition-store/index";
import {
  applyOptionsForPartition,
  type PartitionedEngine,
  partitionOfInvocation,
} from "./transfer.ts";

/**
 * The bytes of delivered messages after which the partition stores are flushed. Each message counts
 * `MESSAGE_BYTES` more than its size.
 */
const UNWRITTEN_BYTES_MAX = 8 * 1024 * 1024;
const MESSAGE_BYTES = 4_096;

export interface DrainOutboxesOptions {
  /**
   * The log position at which all messages are applied, as if they came from one log record. It is
   * above all positions of the old logs.
   */
  readonly position: LogRecordPosition;
  readonly timeMs: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * Applies all waiting messages, and those that they cause, as a paused cluster would. Receivers
 * drop duplicates. The loop terminates, since no handler runs.
 */
export async function drainOutboxes(
  side: PartitionedEngine,
  delivery: DrainOutboxesOptions,
): Promise<void> {
  const { engine, partitionCount } = side;
  const { position, timeMs, signal } = delivery;
  const shared = { budgets: createCacheBudgets(), format: () => NEWEST_FORMAT };
  const flusher = new StoreFlusher(engine);
  const stores: PartitionStore[] = [];
  for (let partitionId = 0; partitionId < partitionCount; partitionId++) {
    const store = await PartitionStore.open({
      ...shared,
      ...applyOptionsForPartition(side, partitionId),
    });
    flusher.add(store);
    stores.push(store);
  }
  const sentUpTo = stores.map(({ outbox }) => outbox.numbers.outboxTruncatedTo);

  const sendAll = async ({ partitionId: producer, outbox }: PartitionStore) => {
    const from = (sentUpTo[producer] as number) + 1;
    sentUpTo[producer] = outbox.numbers.outboxSequence;
    await flusher.flush();
    let bytes = 0;
    for await (const item of new PartitionTables(engine, producer).outbox(from)) {
      signal?.throwIfAborted();
      const receiver = stores[
        partitionOfInvocation(side, receiverIdOf(item.message))
      ] as PartitionStore;
      const command = { kind: "deliver", producer, items: [item] } as const;
      await applyRecordOffline(
        receiver,
        { timeMs, command },
        { position, index: receiver.appliedIndex + 1 },
      );
      bytes += MESSAGE_BYTES + outboxMessageBytesOf(item.message);
      if (bytes < UNWRITTEN_BYTES_MAX) continue;
      await flusher.flush();
      bytes = 0;
    }
  };
  const hasUnsent = ({ partitionId, outbox }: PartitionStore) =>
    outbox.numbers.outboxSequence > (sentUpTo[partitionId] as number);
  while (stores.some(hasUnsent)) {
    for (const store of stores.filter(hasUnsent)) await sendAll(store);
  }
  await flusher.flush();
}
