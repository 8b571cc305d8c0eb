import { outboxMessageCodec } from "#core/records/row-codec";
import type { DeliveredMessage, OutboxMessage, OutboxTable } from "#core/state-machine/index";
import type { WriteBatch } from "#engine";
import type { CurrentMetadata } from "../metadata/current-metadata.ts";
import type { PartitionMetadata } from "../metadata/partition-metadata.ts";
import { type RowAssertion, rowAssertion } from "../tables/row-assertion.ts";
import {
  KEYED_BY_NUMBER,
  prefixOfLayout,
  type RowLayout,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import type { StoredTable, TableContext } from "../tables/table-registry.ts";
import type { UndoLog } from "../tables/undo-log.ts";

export const OUTBOX_LAYOUT: RowLayout<number, OutboxMessage> = {
  table: "outbox",
  ...KEYED_BY_NUMBER,
  ...valueFormOfCodec(outboxMessageCodec),
};

/**
 * Up to this many delivered outbox messages are deleted one by one. More are deleted as a range.
 */
const REMOVED_ONE_BY_ONE_MAX = 1_024;

type OutboxNumbers = Pick<PartitionMetadata, "outboxSequence" | "outboxTruncatedTo">;

/**
 * Messages to other partitions, by ascending number. The numbers may have gaps. A message that is
 * truncated before the next flush never reaches the engine.
 */
export class OutboxRows implements OutboxTable, StoredTable {
  readonly #prefix: Uint8Array;
  readonly #metadata: CurrentMetadata;
  readonly #undo: UndoLog;
  readonly #assert: RowAssertion;
  /** The messages that were added since the last flush, and not truncated. */
  #added: DeliveredMessage[] = [];
  /** The numbers at the last flush. The engine has the messages between them. */
  #stored: OutboxNumbers;
  readonly #undoAdd = (): void => void this.#added.pop();

  constructor({ partitionId, undo, metadata, tables }: TableContext) {
    this.#prefix = prefixOfLayout(OUTBOX_LAYOUT, partitionId);
    this.#metadata = metadata;
    this.#undo = undo;
    this.#assert = rowAssertion(partitionId, "sequence");
    this.#stored = metadata.row;
    tables.add(this);
  }

  async load(): Promise<void> {
    this.#stored = this.numbers;
  }

  /**
   * The sequence numbers of the last outbox message, and of the last message that its receiver is
   * known to have applied.
   */
  get numbers(): OutboxNumbers {
    return this.#metadata.row;
  }

  get dirtyCount(): number {
    return this.#added.length;
  }

  add(message: OutboxMessage): number {
    const sequence = this.numbers.outboxSequence + 1;
    this.#metadata.change({ outboxSequence: sequence });
    this.#added.push({ sequence, message });
    this.#undo.push(this.#undoAdd);
    return sequence;
  }

  truncate(upTo: number): void {
    const { outboxSequence, outboxTruncatedTo } = this.numbers;
    this.#assert(upTo <= outboxSequence, "only what was sent can have arrived", upTo);
    if (upTo <= outboxTruncatedTo) return;
    this.#metadata.change({ outboxTruncatedTo: upTo });
    const before = this.#added;
    const firstKept = before.findIndex(({ sequence }) => sequence > upTo);
    this.#added = firstKept < 0 ? [] : before.slice(firstKept);
    this.#undo.push(() => {
      this.#added = before;
    });
  }

  collect(batch: WriteBatch): void {
    const first = this.#stored.outboxTruncatedTo + 1;
    const last = Math.min(this.numbers.outboxTruncatedTo, this.#stored.outboxSequence);
    if (last - first >= REMOVED_ONE_BY_ONE_MAX) {
      batch.deleteRange(this.#keyOf(first), this.#keyOf(last + 1));
    } else {
      for (let sequence = first; sequence <= last; sequence++) batch.delete(this.#keyOf(sequence));
    }
    for (const { sequence, message } of this.#added) {
      batch.put(this.#keyOf(sequence), OUTBOX_LAYOUT.encode(message));
    }
    this.#added = [];
    this.#stored = this.numbers;
  }

  #keyOf(sequence: number): Uint8Array {
    return OUTBOX_LAYOUT.key(this.#prefix, sequence);
  }
}
