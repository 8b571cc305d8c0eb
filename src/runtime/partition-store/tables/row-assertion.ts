import { assert } from "#base/assert";

/**
 * Asserts an invariant of a row. A violation stops the partition, with a message that names
 * partition, table and row. Otherwise the check costs one comparison.
 */
export type RowAssertion = (isKept: boolean, promise: string, row: string | number) => void;

export function rowAssertion(partitionId: number, table: string): RowAssertion {
  return (isKept, promise, row) => {
    if (!isKept) assert(false, `${promise} (partition ${partitionId}, ${table} ${row})`);
  };
}
