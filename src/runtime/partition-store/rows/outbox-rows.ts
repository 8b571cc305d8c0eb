import { outboxMessageCodec } from "#core/records/row-codec";
import type { OutboxMessage, OutboxTable } from "#core/state-machine/index";
import type { CurrentMetadata } from "../metadata/current-metadata.ts";
import type { PartitionMetadata } from "../metadata/partition-metadata.ts";
import { type RowAssertion, rowAssertion } from "../tables/row-assertion.ts";
import {
  KEYED_BY_NUMBER,
  prefixOfLayout,
  type RowLayout,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import type { TableContext } from "../tables/table-registry.ts";
import { WriteOnlyTable } from "../tables/write-only-table.ts";

export const OUTBOX_LAYOUT: RowLayout<number, OutboxMessage> = {
  table: "outbox",
  ...KEYED_BY_NUMBER,
  ...valueFormOfCodec(outboxMessageCodec),
};

/**
 * Up to this many delivered outbox messages are deleted one by one. More are deleted as a range.
 */
const REMOVED_ONE_BY_ONE_MAX = 1_024;

/** Messages to other partitions, by ascending number. The numbers may have gaps. */
export class OutboxRows implements OutboxTable {
  readonly #rows: WriteOnlyTable;
  readonly #prefix: Uint8Array;
  readonly #metadata: CurrentMetadata;
  readonly #assert: RowAssertion;

  constructor({ partitionId, undo, metadata, tables }: TableContext) {
    this.#rows = tables.add(new WriteOnlyTable(undo, rowAssertion(partitionId, "outbox")));
    this.#prefix = prefixOfLayout(OUTBOX_LAYOUT, partitionId);
    this.#metadata = metadata;
    this.#assert = rowAssertion(partitionId, "sequence");
  }

  /**
   * The sequence numbers of the last outbox message, and of the last message that its receiver is
   * known to have applied.
   */
  get numbers(): Pick<PartitionMetadata, "outboxSequence" | "outboxTruncatedTo"> {
    return this.#metadata.row;
  }

  add(outgoing: OutboxMessage): number {
    const sequence = this.#metadata.row.outboxSequence + 1;
    this.#metadata.change({ outboxSequence: sequence });
    const key = () => OUTBOX_LAYOUT.key(this.#prefix, sequence);
    this.#rows.add(`${sequence}`, key, () => OUTBOX_LAYOUT.encode(outgoing));
    return sequence;
  }

  truncate(upTo: number): void {
    const { outboxSequence, outboxTruncatedTo: before } = this.#metadata.row;
    this.#assert(upTo <= outboxSequence, "only what was sent can have arrived", upTo);
    if (upTo <= before) return;
    this.#remove(before + 1, upTo);
    this.#metadata.change({ outboxTruncatedTo: upTo });
  }

  #remove(first: number, last: number): void {
    if (last - first >= REMOVED_ONE_BY_ONE_MAX) {
      const start = OUTBOX_LAYOUT.key(this.#prefix, first);
      const end = OUTBOX_LAYOUT.key(this.#prefix, last + 1);
      this.#rows.removeRange({ start, end }, (name) => Number(name) <= last);
      return;
    }
    for (let sequence = first; sequence <= last; sequence++) {
      this.#rows.remove(`${sequence}`, () => OUTBOX_LAYOUT.key(this.#prefix, sequence));
    }
  }
}
