import type { DuckDBValue } from "@duckdb/node-api";
import type { Cell, ColumnType } from "../table.ts";

/** Converts a cell to the engine's representation, without loading the engine. */
export function toEngineValue(cell: Cell, type: ColumnType): DuckDBValue | null {
  if (cell === undefined || cell === null) return null;
  // Plain objects can stand in for DuckDB's value classes, since DuckDB reads only these fields.
  const plain = (value: object): DuckDBValue => value as DuckDBValue;
  switch (type) {
    case "uint64":
      return BigInt(cell as number | bigint);
    case "timestamp":
      return plain({ micros: microsOf(cell) });
    case "duration":
      return plain({ months: 0, days: 0, micros: microsOf(cell) });
    case "bytes":
      return plain({ bytes: cell });
    case "uint32-list":
    case "text-list":
      return plain({ items: cell });
    default:
      return cell as string | number | boolean;
  }
}

/** Converts milliseconds to microseconds, and drops any fraction of a millisecond. */
function microsOf(cell: Cell): bigint {
  return BigInt(Math.floor(cell as number)) * 1_000n;
}
