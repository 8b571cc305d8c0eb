import type { EngineConnection } from "../engine/engine-connection.ts";

/** The memory budget of a sort. */
export interface SortMemoryBudget {
  readonly bytesMax: number;
  /** Frees whatever the engine has cached beyond the budget. */
  trim(): Promise<void>;
}

/** The memory that one invocation takes while the engine sorts it. */
const ROW_BYTES = 1_000;
/**
 * The most time ranges into which a sort is split. Each range scans all rows again, so a very large
 * index gets larger ranges instead of more.
 */
const PIECES_MAX = 12;

/**
 * Inserts invocations in the order of their creation. One sort of all would take the whole memory
 * of the engine, so it sorts one range of time after the other.
 *
 * @param rows a statement that selects all columns of the table
 */
export async function insertInCreationOrder(
  connection: EngineConnection,
  { table, rows }: { readonly table: string; readonly rows: string },
  memory: SortMemoryBudget,
): Promise<void> {
  const cuts = await findCuts(connection, rows, memory.bytesMax);
  for (let piece = 0; piece <= cuts.length; piece++) {
    if (cuts.length > 0) await memory.trim();
    const from = piece === 0 ? "true" : `created_at >= ${cuts[piece - 1]}`;
    const until = piece === cuts.length ? "true" : `created_at < ${cuts[piece]}`;
    await connection.run(
      `INSERT INTO ${table} FROM (${rows}) WHERE ${from} AND ${until} ORDER BY created_at`,
    );
  }
}

/** Returns ascending times, as SQL, that cut the rows into pieces of about equal size. */
async function findCuts(
  connection: EngineConnection,
  rows: string,
  bytesMax: number,
): Promise<readonly string[]> {
  const [[count] = []] = await connection.read(`SELECT count(*) FROM (${rows})`);
  const pieces = Math.min(PIECES_MAX, Math.ceil((Number(count) * ROW_BYTES) / bytesMax));
  if (pieces <= 1) return [];
  const shares = Array.from({ length: pieces - 1 }, (_, index) => (index + 1) / pieces);
  const cuts = await connection.read(
    `SELECT DISTINCT unnest(reservoir_quantile(epoch_us(created_at), [${shares.join()}]))
     FROM (${rows}) ORDER BY 1`,
  );
  return cuts.map(([micros]) => `make_timestamptz(${micros})`);
}
