import { assert } from "#base/assert";

/**
 * States what is promised of a row. A promise that is broken stops the partition, and the message
 * names partition, table and row; one that is kept costs a comparison.
 */
export type RowAssertion = (isKept: boolean, promise: string, row: string | number) => void;

export function rowAssertion(partitionId: number, table: string): RowAssertion {
  return (isKept, promise, row) => {
    if (!isKept) assert(false, `${promise} (partition ${partitionId}, ${table} ${row})`);
  };
}
