import type { InvocationDisplayState } from "#core/filter-words/index";
import {
  type ChangeNotePosition,
  forEachRowChange,
  type RowChange,
  readIndexRow,
  readIndexRowInput,
  toInvocationRow,
} from "#runtime/partition/sql-index-feed/sql-index-source";
import type { EngineConnection } from "../engine/engine-connection.ts";
import { quoteSqlString } from "../engine/query-engine.ts";
import type { TableContext } from "../table.ts";
import { CHUNK_ROWS } from "./column-buffer.ts";
import { SQL_INDEX_COLUMNS } from "./index-columns.ts";
import { SQL_INDEX_DATABASE } from "./index-paths.ts";
import { nameOfId } from "./newest-rows.ts";
import { PAYLOAD_COLUMNS, PayloadTable, type PayloadWriter, payloadKey } from "./payload-table.ts";
import type { IndexChangeBatch, PendingRow } from "./pending-changes.ts";
import { compileCellSetter, RowAppender } from "./row-appender.ts";
import { mapRowErrors } from "./shown-errors.ts";
import { insertInCreationOrder, type SortMemoryBudget } from "./sorted-insert.ts";
import { IndexVersionMarkers, TIME_SLICE_MS } from "./state-marks.ts";

/** The qualified name of the index table, valid in any statement. */
export const SQL_INDEX_TABLE = `${SQL_INDEX_DATABASE}.invocation`;

/**
 * The table of the log positions that the index has reached. Only the largest position of each
 * partition counts.
 */
const STATES = `${SQL_INDEX_DATABASE}.states`;

/**
 * Internal columns of the SQL index: a key derived from the invocation's id, its partition, a bit
 * mask of what it awaits, and its key in the payload table.
 */
const OWN_COLUMNS = [
  { name: "row_key", form: "uint64", sqlType: "UBIGINT", words: [] },
  { name: "row_partition", form: "uint32", sqlType: "UINTEGER", words: [] },
  { name: "awaits", form: "uint32", sqlType: "UINTEGER", words: [] },
  { name: "payload_key", form: "uint64", sqlType: "UBIGINT", words: [] },
  // The partition key is taken from the id's bytes, which saves parsing the id's text.
  { name: "partition_key", form: "uint64", sqlType: "UBIGINT", words: [] },
] as const;
const COMPUTED_COLUMNS = SQL_INDEX_COLUMNS.filter(({ name }) => name !== "partition_key");
const setComputedCells = compileCellSetter(COMPUTED_COLUMNS, OWN_COLUMNS.length);
const COLUMNS = [...OWN_COLUMNS, ...COMPUTED_COLUMNS];
/**
 * The column definitions for CREATE TABLE. `id` is uncompressed: ids are random, so compression
 * saves little, and every list query would have to decompress all of them.
 */
const DESCRIBED = COLUMNS.map(({ name, sqlType }) => {
  return `"${name}" ${sqlType}${name === "id" ? " USING COMPRESSION uncompressed" : ""}`;
}).join(", ");
const KEYS = [{ form: "uint64", words: [] }] as const;
const GONE = [
  { form: "uint64", words: [] },
  { form: "micros", words: [] },
] as const;
/**
 * The version of the index's contents. Increase it when a code change alters the values that are
 * stored in existing columns.
 */
const FORMAT = 3;
const ID_BYTES = 24;
/** An id begins with its partition key; the rest is random, or a digest. */
const PARTITION_KEY_BYTES = 8;
/** The maximum span of creation times that one DELETE statement covers. */
const GROUP_SPAN_MS = 10 * 60_000;
const GROUPS_MAX = 8;
/**
 * Approximate uncompressed size of a row, in bytes. `CHARACTER_BYTES` is the size of one payload
 * character, including its share of the Bloom filter.
 */
const ROW_BYTES = 600;
const CHARACTER_BYTES = 1.25;
const keyView = new DataView(new ArrayBuffer(8));

/**
 * Owns the tables of the SQL index, and writes to them. Callers must make one call at a time.
 *
 * `merge` applies changes as they arrive. Reading partitions again takes several steps.
 * `beginReading` creates staging tables, `openFound` fills one with the scanned rows, and
 * `mergeRecent` collects the changes that arrive meanwhile. `endReading` then swaps the rows into
 * the index in one transaction, preferring changed rows to scanned ones.
 */
export class SqlIndexStore {
  readonly #connection: EngineConnection;
  readonly #tableContext: TableContext;
  readonly #keepsPayloads: boolean;
  readonly payloads: PayloadTable;
  readonly marks = new IndexVersionMarkers();
  /**
   * While partitions are being scanned, the number of the last payload batch written before the
   * scan began. Otherwise undefined.
   */
  #beforeReading: number | undefined;
  /** Rows that were added or removed since the file was written. */
  #unwrittenRows = 0;

  /**
   * @param connection a connection that only this store uses, with the index's database attached
   */
  constructor(connection: EngineConnection, tableContext: TableContext, keepsPayloads: boolean) {
    this.#keepsPayloads = keepsPayloads;
    this.#connection = connection;
    this.#tableContext = tableContext;
    this.payloads = new PayloadTable(connection);
  }

  /** Estimates the memory that the engine has to hold until the next `checkpoint`. */
  get unwrittenBytes(): number {
    return this.#unwrittenRows * ROW_BYTES + this.payloads.characterCount * CHARACTER_BYTES;
  }

  /** Creates the tables of an empty database. */
  async create(): Promise<void> {
    await this.#connection.run(`CREATE TABLE ${SQL_INDEX_TABLE} (${DESCRIBED})`);
    await this.#connection.run(
      `CREATE TABLE ${SQL_INDEX_DATABASE}.format AS SELECT ${this.#format()} AS name`,
    );
    await this.#connection.run(
      `CREATE TABLE ${STATES} (id UINTEGER, place UBIGINT, session VARCHAR)`,
    );
    await this.payloads.create();
    await this.#createGone();
  }

  /**
   * Returns the log position that the database has reached for each partition. The map is empty if
   * another version or format wrote the database.
   */
  async resume(): Promise<ReadonlyMap<number, ChangeNotePosition>> {
    const made = `SELECT name = ${this.#format()} FROM ${SQL_INDEX_DATABASE}.format`;
    const isOwn = (await this.#connection.read(made))[0]?.[0] === true;
    if (!isOwn) return new Map();
    await this.payloads.resume();
    await this.#createGone();
    const rows = await this.#connection.read(
      `SELECT id, max(place), arg_max(session, place) FROM ${STATES} GROUP BY id`,
    );
    return new Map(
      rows.map(([id, at, session]) => [Number(id), { index: Number(at), session: `${session}` }]),
    );
  }

  /** Replaces rows by their newest versions, in one transaction. */
  async merge({ rows, reached }: IndexChangeBatch): Promise<void> {
    if (rows.length === 0 && reached.size === 0) return;
    const groups = groupsOf(rows.filter(({ isStored }) => isStored));
    await this.#transact(async () => {
      for (const group of groups) await this.#remove(SQL_INDEX_TABLE, group);
      if (rows.length > 0) await this.#append("invocation", rows);
      await this.#noteStates(reached);
    });
  }

  /** Returns the ids of invocations that were running when the file was written. */
  async idsInvoked(partitionId: number): Promise<readonly string[]> {
    const rows = await this.#connection.read(
      `SELECT id FROM ${SQL_INDEX_TABLE}
       WHERE stored_status = 'invoked' AND row_partition = ${partitionId}`,
    );
    return rows.map(([id]) => `${id}`);
  }

  /** Creates the staging tables for partitions that are read again. */
  async beginReading(): Promise<void> {
    // Delete the payloads of removed invocations first, since the scan may add those invocations
    // again.
    await this.payloads.sweep();
    this.#beforeReading = this.payloads.position.batch;
    await this.#connection.run(
      `CREATE OR REPLACE TABLE ${SQL_INDEX_DATABASE}.found (${DESCRIBED})`,
    );
    await this.#connection.run(
      `CREATE OR REPLACE TABLE ${SQL_INDEX_DATABASE}.recent (${DESCRIBED})`,
    );
    await this.#connection.run(
      `CREATE OR REPLACE TABLE ${SQL_INDEX_DATABASE}.touched (row_key UBIGINT)`,
    );
    await this.#connection.run(
      `CREATE OR REPLACE TABLE ${SQL_INDEX_DATABASE}.stale (row_key UBIGINT)`,
    );
  }

  /**
   * Marks rows as outdated. `endReading` removes them, and the scan of their partition adds them
   * again if they still exist.
   */
  async addStale(ids: readonly Uint8Array[]): Promise<void> {
    const stale = new RowAppender(
      await this.#connection.appendTo("stale", SQL_INDEX_DATABASE),
      KEYS,
    );
    for (const id of ids) {
      stale.set(0, rowKeyOf(id));
      stale.endRow();
    }
    stale.close();
  }

  /** Opens a writer for scanned rows. They become visible with `endReading`. */
  async openFound(): Promise<{ add(change: RowChange): void; flush(): void; close(): void }> {
    const appender = await this.#openAppender("found");
    const payloads = await this.#openPayloads();
    return {
      add: (change) => {
        const { key, input, result } = this.#addRow(appender, change);
        payloads?.add(key, input, result);
        this.#unwrittenRows++;
      },
      flush: () => appender.flush(),
      close: () => {
        appender.close();
        payloads?.close();
      },
    };
  }

  /**
   * Stages the changes that arrive during a read. They take precedence over scanned rows, whichever
   * arrives first.
   */
  async mergeRecent(rows: readonly PendingRow[]): Promise<void> {
    if (rows.length === 0) return;
    await this.#transact(async () => {
      await this.#remove(`${SQL_INDEX_DATABASE}.recent`, rows, false);
      await this.#connection.run(
        `INSERT INTO ${SQL_INDEX_DATABASE}.touched SELECT row_key FROM gone`,
      );
      await this.#append("recent", rows);
    });
  }

  /**
   * Finishes a scan of partitions: replaces their rows in the index by the scanned rows, sorted by
   * time.
   * @param keptIds partitions in which only the rows that were marked stale are replaced
   * @param states the log positions that the database has then reached, for the partitions that can
   *   be resumed
   */
  async endReading(
    partitionIds: readonly number[],
    {
      keptIds,
      states,
    }: {
      readonly keptIds: ReadonlySet<number>;
      readonly states: ReadonlyMap<number, ChangeNotePosition>;
    },
    memory: SortMemoryBudget,
  ): Promise<void> {
    const read = partitionIds.join(", ");
    const replaced = partitionIds.filter((id) => !keptIds.has(id)).join(", ") || "NULL";
    const found = `${SQL_INDEX_DATABASE}.found`;
    await this.#connection.run(
      `DELETE FROM ${found} WHERE row_key IN (SELECT row_key FROM ${SQL_INDEX_DATABASE}.touched)`,
    );
    await this.#connection.run(`INSERT INTO ${found} FROM ${SQL_INDEX_DATABASE}.recent`);
    await this.#transact(async () => {
      await this.payloads.removeUpTo(
        this.#beforeReading ?? 0,
        `SELECT payload_key FROM ${SQL_INDEX_TABLE}
         WHERE row_partition IN (${replaced})
           OR row_key IN (SELECT row_key FROM ${SQL_INDEX_DATABASE}.stale)`,
      );
      await this.#connection.run(
        `DELETE FROM ${SQL_INDEX_TABLE} WHERE row_partition IN (${replaced})`,
      );
      if (keptIds.size > 0) {
        await this.#connection.run(
          `DELETE FROM ${SQL_INDEX_TABLE} WHERE row_key IN (
             SELECT row_key FROM ${SQL_INDEX_DATABASE}.stale
             UNION ALL SELECT row_key FROM ${SQL_INDEX_DATABASE}.touched)`,
        );
      }
      await this.#connection.run(`DELETE FROM ${STATES} WHERE id IN (${read})`);
      await this.#noteStates(states);
      await insertInCreationOrder(this.#connection, { from: found, into: SQL_INDEX_TABLE }, memory);
    });
    this.#beforeReading = undefined;
    this.payloads.publish(Symbol());
    this.marks.publishAll();
    for (const name of ["found", "recent", "touched", "stale"]) {
      await this.#connection.run(`DROP TABLE ${SQL_INDEX_DATABASE}.${name}`);
    }
  }

  /**
   * Writes the index to its file, and frees the space of removed rows.
   * @returns the saved log position of each partition
   */
  async checkpoint(): Promise<ReadonlyMap<number, number>> {
    this.#unwrittenRows = 0;
    this.payloads.characterCount = 0;
    const read = `SELECT id, max(place) FROM ${STATES} GROUP BY id`;
    const rows = await this.#connection.read(read);
    const positions = new Map(rows.map(([id, at]) => [Number(id), Number(at)]));
    await this.#transact(async () => {
      await this.#connection.run(
        `DELETE FROM ${STATES} AS old USING (${read}) AS newest(id, place)
         WHERE old.id = newest.id AND old.place < newest.place`,
      );
      // Do not delete obsolete payloads during a scan of partitions, which may still find
      // invocations that were removed meanwhile.
      if (this.#beforeReading === undefined) await this.payloads.sweep();
    });
    await this.#connection.run(`CHECKPOINT ${SQL_INDEX_DATABASE}`);
    // DuckDB never frees the deleted rows of a temporary table.
    await this.#createGone();
    return positions;
  }

  async countRows(): Promise<number> {
    const rows = await this.#connection.read(`SELECT count(*) FROM ${SQL_INDEX_TABLE}`);
    return Number(rows[0]?.[0]);
  }

  close(): void {
    this.#connection.close();
  }

  #createGone(): Promise<void> {
    return this.#connection.run(
      "CREATE OR REPLACE TEMP TABLE gone (row_key UBIGINT, created_at TIMESTAMPTZ)",
    );
  }

  /** Returns a literal that changes whenever rows would be stored differently. */
  #format(): string {
    const payloads = this.#keepsPayloads ? PAYLOAD_COLUMNS : "";
    return quoteSqlString(
      `${FORMAT}, ${this.#tableContext.serverVersion}: ${DESCRIBED}; ${payloads}`,
    );
  }

  /**
   * Records the log position of each partition. Runs in the same transaction as the row changes, so
   * the saved positions are never ahead of the rows.
   */
  async #noteStates(states: ReadonlyMap<number, ChangeNotePosition>): Promise<void> {
    if (states.size === 0) return;
    const rows = [...states].map(
      ([id, { index, session }]) => `(${id}, ${index}, ${quoteSqlString(session)})`,
    );
    await this.#connection.run(`INSERT INTO ${STATES} VALUES ${rows.join(", ")}`);
  }

  async #transact(change: () => Promise<void>): Promise<void> {
    await this.#connection.run("BEGIN");
    try {
      await change();
      await this.#connection.run("COMMIT");
      this.payloads.publish();
      this.marks.publish();
    } catch (error) {
      await this.#connection.run("ROLLBACK").catch(() => undefined);
      throw error;
    }
  }

  /**
   * Deletes rows by row key. If their creation times are known, it matches those too, so that
   * DuckDB can skip most blocks.
   */
  async #remove(table: string, rows: readonly PendingRow[], isTimed = true): Promise<void> {
    await this.#connection.run("DELETE FROM gone");
    const gone = new RowAppender(await this.#connection.appendTo("gone", "temp"), GONE);
    for (const { change, beforeMs } of rows) {
      gone.set(0, rowKeyOf(change.id));
      gone.set(1, beforeMs);
      gone.endRow();
    }
    gone.close();
    const isKnown = isTimed && rows.every(({ beforeMs }) => beforeMs > 0);
    const time = isKnown ? " AND old.created_at = gone.created_at" : "";
    const isGone = `old.row_key = gone.row_key${time}`;
    const removed = await this.#connection.read(
      `SELECT DISTINCT state::VARCHAR, epoch_ms(completed_at) // ${TIME_SLICE_MS} * ${TIME_SLICE_MS}
       FROM ${table} AS old JOIN gone ON ${isGone}`,
    );
    for (const [state, endMs] of removed) {
      // The cast is safe: the SQL index stores only valid invocation states.
      this.marks.noteRemoved(
        state as InvocationDisplayState,
        endMs === null ? undefined : Number(endMs),
      );
    }
    await this.#connection.run(`DELETE FROM ${table} AS old USING gone WHERE ${isGone}`);
  }

  async #append(table: string, rows: readonly PendingRow[]): Promise<void> {
    const appender = await this.#openAppender(table);
    const payloads = await this.#openPayloads();
    const dropped: bigint[] = [];
    this.#unwrittenRows += rows.length;
    let count = 0;
    for (const { change, beforeMs, withInput } of rows) {
      // Without flushing, the engine's appender would hold a second copy of all rows, outside of
      // the budget.
      if (count++ % CHUNK_ROWS === 0) appender.flush();
      const added = change.kind === "removed" ? undefined : this.#addRow(appender, change);
      if (added !== undefined) this.marks.noteAdded(added.state, added.completedAtMs);
      const input = added?.keepsInput
        ? (added.input ?? (withInput && readIndexRowInput(withInput.status)))
        : undefined;
      if (added !== undefined) payloads?.add(added.key, input, added.result);
      const isSame = added?.createdAtMs === beforeMs;
      if (beforeMs === 0 || (isSame && added.keepsInput)) continue;
      dropped.push(payloadKey(rowKeyOf(change.id), beforeMs, true));
      if (!isSame) dropped.push(payloadKey(rowKeyOf(change.id), beforeMs, false));
    }
    appender.close();
    payloads?.close();
    if (payloads !== undefined) await this.payloads.drop(dropped);
  }

  #addRow(appender: RowAppender, change: RowChange) {
    return addRow(appender, change, {
      tableContext: this.#tableContext,
      wantsInput: this.#keepsPayloads,
    });
  }

  async #openPayloads(): Promise<PayloadWriter | undefined> {
    return this.#keepsPayloads ? this.payloads.open() : undefined;
  }

  async #openAppender(table: string): Promise<RowAppender> {
    return new RowAppender(await this.#connection.appendTo(table, SQL_INDEX_DATABASE), COLUMNS);
  }
}

/**
 * Creates a temporary table with the columns of the index, and fills it with rows that the node has
 * sent in `bytes`. It adds those of `others` that the node has not sent.
 */
export async function fillTempInvocationTable(
  connection: EngineConnection,
  rows: {
    readonly name: string;
    readonly bytes: Uint8Array;
    readonly others: readonly RowChange[];
    readonly tableContext: TableContext;
  },
): Promise<void> {
  await connection.run(`CREATE OR REPLACE TEMP TABLE ${rows.name} (${DESCRIBED})`);
  const appender = new RowAppender(await connection.appendTo(rows.name, "temp"), COLUMNS);
  const sent = new Set<string>();
  forEachRowChange(rows.bytes, (change) => {
    sent.add(nameOfId(change.id));
    addRow(appender, change, rows);
  });
  for (const row of rows.others) if (!sent.has(nameOfId(row.id))) addRow(appender, row, rows);
  appender.close();
}

/** Fills a temporary table with the row keys of invocation ids. `ids` has 24 bytes for each. */
export async function fillTempRowKeyTable(
  connection: EngineConnection,
  name: string,
  ids: Uint8Array,
): Promise<void> {
  await connection.run(`CREATE OR REPLACE TEMP TABLE ${name} (row_key UBIGINT)`);
  const appender = new RowAppender(await connection.appendTo(name, "temp"), KEYS);
  for (let start = 0; start < ids.length; start += ID_BYTES) {
    appender.set(0, rowKeyOf(ids.subarray(start, start + ID_BYTES)));
    appender.endRow();
  }
  appender.close();
}

function addRow(
  appender: RowAppender,
  change: RowChange,
  {
    tableContext,
    wantsInput = false,
  }: { readonly tableContext: TableContext; readonly wantsInput?: boolean },
) {
  const { id, partitionId, attempt, awaits } = change;
  const { status, input, result, keepsInput } = readIndexRow(change.status, wantsInput);
  const known = toInvocationRow({ id, partitionId, attempt, awaits }, status);
  const { createdAtMs, completedAtMs, state } = known;
  const rowKey = rowKeyOf(id);
  const key = payloadKey(rowKey, createdAtMs, keepsInput);
  const row =
    tableContext.showError === undefined ? known : mapRowErrors(known, tableContext.showError);
  appender.set(0, rowKey);
  appender.set(1, partitionId);
  appender.set(2, awaits);
  appender.set(3, key);
  appender.set(4, partitionKeyIn(id));
  setComputedCells(appender, row, tableContext);
  appender.endRow();
  return { key, input, result, keepsInput, createdAtMs, completedAtMs, state };
}

function partitionKeyIn(id: Uint8Array): bigint {
  for (let i = 0; i < PARTITION_KEY_BYTES; i++) keyView.setUint8(i, id[i] as number);
  return keyView.getBigUint64(0);
}

/**
 * Returns the 64-bit row key of an invocation id, which is folded from all of the id's bytes. The
 * index assumes that invocations created in the same millisecond have different keys.
 */
export function rowKeyOf(id: Uint8Array): bigint {
  for (let i = 0; i < 8; i++) {
    keyView.setUint8(i, (id[i] as number) ^ (id[i + 8] as number) ^ (id[i + 16] as number));
  }
  return keyView.getBigUint64(0);
}

/**
 * Groups rows that were created at about the same time, and are therefore adjacent in the table.
 */
function groupsOf(rows: readonly PendingRow[]): readonly (readonly PendingRow[])[] {
  const unknown = rows.filter(({ beforeMs }) => beforeMs === 0);
  const known = rows.filter(({ beforeMs }) => beforeMs > 0);
  known.sort((left, right) => left.beforeMs - right.beforeMs);
  const groups: PendingRow[][] = [];
  for (const row of known) {
    const group = groups.at(-1);
    const isNear = group?.[0] !== undefined && row.beforeMs - group[0].beforeMs < GROUP_SPAN_MS;
    if (group !== undefined && (isNear || groups.length === GROUPS_MAX)) group.push(row);
    else groups.push([row]);
  }
  return unknown.length === 0 ? groups : [...groups, unknown];
}
