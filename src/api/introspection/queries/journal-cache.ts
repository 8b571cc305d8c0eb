/**
 * Caches the tables that are built from all journals, for later statements. Reading all journals is
 * slow and most never change, so an update reads only those that the SQL index shows as changed.
 */
import { isDeepStrictEqual } from "node:util";
import type { InvocationId } from "#core/model/index";
import type { EngineConnection } from "../engine/engine-connection.ts";
import { SQL_INDEX_TABLE } from "../sql-index/index-store.ts";
import { type TableScan, tableNamed } from "./scan-plan.ts";

/** Appends the rows of a scan to a table. */
export type ScanIntoTable = (table: string, scan: TableScan) => Promise<void>;

/** Reading one journal by its id takes as long as reading this many journals in a scan. */
const ID_COST = 20;
const IDS_MIN = 32;
/**
 * Read journals from this node's replica, not from the leader. The SQL index follows the local
 * replica, which may be ahead of the leader in applying records.
 */
const LOCAL = { isLocal: true } as const;
const ALL_ENTRIES = { indexMin: 0, indexMax: Infinity, types: undefined };
/**
 * SQL that selects a version for each journal: a hash that changes whenever the journal may have
 * changed. The version is null while the invocation is running or waits for an invoker slot,
 * because the SQL index does not show the journal's length then.
 */
const VERSIONS = `SELECT id, CASE
  WHEN stored_status <> 'invoked' AND (stored_status <> 'inboxed' OR cause <> 'slot')
  THEN hash(id, created_at, modified_at, journal_size, stored_status, payload_key) END AS version
  FROM ${SQL_INDEX_TABLE}`;

/** True if the scan reads all journals, without a row limit and without payload columns. */
export function isCacheableJournalScan({ table, columns, filters, rowsMax }: TableScan): boolean {
  const { isOfJournals, payloads = [] } = tableNamed(table);
  const { invocationId, scope, withScopes } = filters[0] ?? {};
  const isWhole = filters.length === 1 && (invocationId ?? scope ?? withScopes) === undefined;
  const hasPayloads = columns.some((name) => payloads.includes(name));
  return isOfJournals === true && isWhole && rowsMax === undefined && !hasPayloads;
}

/**
 * The cached journal tables in one DuckDB database. The cache must not be used after one of its
 * updates has failed.
 */
export class JournalCache {
  readonly #connection: EngineConnection;
  readonly #create: (table: string, scan: TableScan) => Promise<void>;
  /** The cached columns of each table, by the name that statements use for the table. */
  readonly #columns = new Map<string, readonly string[]>();

  constructor(
    connection: EngineConnection,
    create: (table: string, scan: TableScan) => Promise<void>,
  ) {
    this.#connection = connection;
    this.#create = create;
  }

  /**
   * Brings a cached table up to date. The SQL index must be up to date first.
   * @returns the name of the cached table, or undefined if it is much faster to read only the
   *   requested entries
   */
  async update(requested: TableScan, readInto: ScanIntoTable): Promise<string | undefined> {
    const kept = this.#columns.get(requested.table) ?? [];
    const wanted = new Set(["id", ...kept, ...requested.columns]);
    const scan: TableScan = {
      ...requested,
      columns: tableNamed(requested.table)
        .columns.map(({ name }) => name)
        .filter((name) => wanted.has(name)),
      filters: [LOCAL],
      ...(requested.entries && { entries: ALL_ENTRIES }),
    };
    const [rows, versions] = [`kept ${requested.table}`, `"versions of ${requested.table}"`];
    const ids = wanted.size === kept.length ? await this.#removeChanged(rows, versions) : undefined;
    if (ids === undefined) {
      if (!isDeepStrictEqual(requested.entries, scan.entries)) return undefined;
      // Record the journals' versions before reading them, so that a journal that changes meanwhile
      // is read again next time.
      await this.#connection.run(`CREATE OR REPLACE TABLE ${versions} AS ${VERSIONS}`);
      await this.#create(rows, scan);
      await readInto(rows, scan);
      await this.#connection.run(
        `INSERT INTO ${versions} SELECT id, NULL
         FROM (SELECT DISTINCT id FROM "${rows}") ANTI JOIN ${versions} USING (id)`,
      );
    } else if (ids.length > 0) {
      await readInto(rows, {
        ...scan,
        filters: ids.map((invocationId) => ({ ...LOCAL, invocationId })),
      });
    }
    this.#columns.set(requested.table, scan.columns);
    return rows;
  }

  /**
   * Removes the changed journals from the cache, and returns the ids of the journals to read.
   * Returns undefined if it is faster to read all journals.
   */
  async #removeChanged(rows: string, versions: string): Promise<InvocationId[] | undefined> {
    const connection = this.#connection;
    await connection.run(
      `CREATE OR REPLACE TABLE changed AS
       SELECT old.id AS old_id, now.id, now.version
       FROM ${versions} AS old FULL JOIN (${VERSIONS}) AS now USING (version)
       WHERE old.id IS NULL OR now.id IS NULL`,
    );
    const [[oldCount, newCount, total] = []] = await connection.read(
      `SELECT count(old_id), count(id), (SELECT count(*) FROM ${versions}) FROM changed`,
    );
    if (Number(newCount) > Math.max(IDS_MIN, Number(total) / ID_COST)) return undefined;
    for (const table of Number(oldCount) > 0 ? [`"${rows}"`, versions] : []) {
      await connection.run(`DELETE FROM ${table} WHERE id IN (SELECT old_id FROM changed)`);
    }
    if (Number(newCount) === 0) return [];
    const added = await connection.read(
      `INSERT INTO ${versions} SELECT id, version FROM changed WHERE id IS NOT NULL RETURNING id`,
    );
    return added.map(([id]) => String(id) as InvocationId);
  }
}
