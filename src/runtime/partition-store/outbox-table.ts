import { encodeShared } from "#base/wire-codec";
import { outboxMessageCodec } from "#core/records/row-codec";
import type { OutboxMessage } from "#core/state-machine/index";
import type { Facts } from "./facts.ts";
import { sequenceKey, TABLES, tablePrefix } from "./keys.ts";
import { rowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";
import { WriteOnlyTable } from "./write-only-table.ts";

/** Rows that are removed one by one; more of them are a range. */
const REMOVED_ONE_BY_ONE_MAX = 1_024;

/** Messages to other partitions, by ascending number; the numbers may have gaps. */
export class OutboxTable extends WriteOnlyTable {
  readonly #prefix: Uint8Array;
  readonly #partitionId: number;

  constructor(partitionId: number, undo: UndoLog) {
    super(undo, rowAssertion(partitionId, "outbox"));
    this.#partitionId = partitionId;
    this.#prefix = tablePrefix(partitionId, TABLES.outbox);
  }

  /** Adds a message; the caller keeps its number as the last one. */
  append(sequence: number, outgoing: OutboxMessage): void {
    const key = () => sequenceKey(this.#prefix, sequence);
    this.add(`${sequence}`, key, () => encodeShared(outboxMessageCodec, outgoing));
  }

  /** Removes the messages up to one; the caller keeps that. */
  truncate({ outboxSequence, outboxTruncatedTo: before }: Facts, upTo: number): void {
    const assert = rowAssertion(this.#partitionId, "sequence");
    assert(upTo <= outboxSequence, "only what was sent can have arrived", upTo);
    if (upTo - before > REMOVED_ONE_BY_ONE_MAX) {
      const start = sequenceKey(this.#prefix, before + 1);
      const end = sequenceKey(this.#prefix, upTo + 1);
      this.removeRange({ start, end }, (name) => Number(name) <= upTo);
      return;
    }
    for (let sequence = before + 1; sequence <= upTo; sequence++) {
      this.remove(`${sequence}`, () => sequenceKey(this.#prefix, sequence));
    }
  }
}
