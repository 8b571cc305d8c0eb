import type { DuckDBValue } from "@duckdb/node-api";
import type { Cell, ColumnType } from "../table.ts";

/** Converts a cell to the engine's representation, without loading the engine. */
export function toEngineValue(cell: Cell, type: ColumnType): DuckDBValue | null {
  if (cell === undefined || cell === null) return null;
  // The classes of the engine have these fields, and the engine reads no others.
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

/** A fraction of a millisecond is not shown. */
function microsOf(cell: Cell): bigint {
  return BigInt(Math.floor(cell as number)) * 1_000n;
}
