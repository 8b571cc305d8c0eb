import type { EngineConnection } from "../engine/engine-connection.ts";
import { CHUNK_ROWS } from "./column-buffer.ts";

/** The memory budget of a sort. */
export interface SortMemoryBudget {
  readonly bytesMax: number;
  /** Frees what the engine has cached. */
  trim(): Promise<void>;
}

/** Both tables have the same columns. */
interface SortedTables {
  readonly from: string;
  readonly into: string;
}

/** The memory that one invocation takes while the engine reads, sorts and writes it. */
const SORTED_ROW_BYTES = 2_000;
/** The memory that one invocation takes once a statement has read it from the file. */
const CACHED_ROW_BYTES = 300;
/**
 * The most time ranges into which rows are split. Each range scans all rows again, so a very large
 * index gets larger ranges instead of more.
 */
const RANGES_MAX = 32;

/**
 * Inserts invocations in the order of their creation. One sort of all would take the whole memory
 * of the engine, so it sorts one range of time after the other.
 *
 * The engine also caches all that a statement reads, and each range has rows all over the table. So
 * no statement reads a large table whole: several copy a range to a table of its own, which is then
 * sorted. The rows of `from` must be committed, since they are read by their `rowid`.
 */
export async function insertInCreationOrder(
  connection: EngineConnection,
  { from, into }: SortedTables,
  memory: SortMemoryBudget,
): Promise<void> {
  const rowsMax = Math.max(CHUNK_ROWS, Math.ceil(memory.bytesMax / CACHED_ROW_BYTES));
  const ranges = await findRanges(connection, from, rowsMax);
  if (ranges.length === 1) return sortInRanges(connection, { from, into }, memory);
  const [[lastRow] = []] = await connection.read(`SELECT max(rowid) FROM ${from}`);
  const copy = `${from}_range`;
  for (const range of ranges) {
    await connection.run(`CREATE TABLE ${copy} AS FROM ${from} LIMIT 0`);
    for (let row = 0; row <= Number(lastRow); row += rowsMax) {
      await memory.trim();
      await connection.run(
        `INSERT INTO ${copy} FROM ${from}
         WHERE rowid >= ${row} AND rowid < ${row + rowsMax} AND ${range}`,
      );
    }
    await sortInRanges(connection, { from: copy, into }, memory);
    await connection.run(`DROP TABLE ${copy}`);
  }
}

async function sortInRanges(
  connection: EngineConnection,
  { from, into }: SortedTables,
  memory: SortMemoryBudget,
): Promise<void> {
  const ranges = await findRanges(connection, from, memory.bytesMax / SORTED_ROW_BYTES);
  for (const range of ranges) {
    if (ranges.length > 1) await memory.trim();
    await connection.run(`INSERT INTO ${into} FROM ${from} WHERE ${range} ORDER BY created_at`);
  }
}

/** Returns conditions for ascending ranges of time, which hold about equally many rows. */
async function findRanges(
  connection: EngineConnection,
  table: string,
  rowsMax: number,
): Promise<readonly string[]> {
  const [[count] = []] = await connection.read(`SELECT count(*) FROM ${table}`);
  const rangeCount = Math.min(RANGES_MAX, Math.ceil(Number(count) / rowsMax));
  if (rangeCount <= 1) return ["true"];
  const shares = Array.from({ length: rangeCount - 1 }, (_, index) => (index + 1) / rangeCount);
  const rows = await connection.read(
    `SELECT DISTINCT unnest(reservoir_quantile(epoch_us(created_at), [${shares.join()}]))
     FROM ${table} ORDER BY 1`,
  );
  const cuts = rows.map(([micros]) => `make_timestamptz(${micros})`);
  return [undefined, ...cuts].map((cut, index) => {
    const start = cut === undefined ? "true" : `created_at >= ${cut}`;
    return index === cuts.length ? start : `${start} AND created_at < ${cuts[index]}`;
  });
}
