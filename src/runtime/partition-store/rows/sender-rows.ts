/**
 * Tracks up to where a partition has applied the messages of other partitions and of subscriptions.
 */
import { producerRowCodec } from "#core/records/producer-codec";
import type { DeliveredSequenceTable, ProducerRow, ProducerTable } from "#core/state-machine/index";
import { ResidentTable } from "../tables/resident-table.ts";
import {
  KEYED_BY_NUMBER,
  KEYED_BY_TEXT,
  NUMBER_VALUES,
  type RowLayout,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import type { TableContext } from "../tables/table-registry.ts";

/** The number of the last applied message, keyed by the partition that sent it. */
const DELIVERIES: RowLayout<number, number> = {
  table: "deduplication",
  ...KEYED_BY_NUMBER,
  ...NUMBER_VALUES,
};

/** The offsets that a subscription has reached, keyed by its id. */
const PRODUCERS: RowLayout<string, ProducerRow> = {
  table: "producer",
  ...KEYED_BY_TEXT,
  ...valueFormOfCodec(producerRowCodec),
};

export class DeliveredSequenceRows implements DeliveredSequenceTable {
  readonly #rows: ResidentTable<number, number>;

  constructor(context: TableContext) {
    this.#rows = context.tables.add(new ResidentTable(DELIVERIES, context));
  }

  lastSequence(producer: number): number {
    return this.#rows.get(producer) ?? 0;
  }

  setLastSequence(producer: number, sequence: number): void {
    this.#rows.set(producer, sequence);
  }
}

export function producerRows(context: TableContext): ProducerTable {
  return context.tables.add(new ResidentTable(PRODUCERS, context));
}
