/**
 * Tables over all journals that stay for the next statements. Reading them takes long, and most
 * journals never change again: the index tells which of them have, and only these are read anew.
 */
import { isDeepStrictEqual } from "node:util";
import type { InvocationId } from "#core/model/index";
import type { EngineConnection } from "../engine/engine-connection.ts";
import { SQL_INDEX_TABLE } from "../sql-index/index-store.ts";
import { type TableScan, tableNamed } from "./scan-plan.ts";

/** Appends the rows of a scan to a table. */
export type ReadInto = (table: string, scan: TableScan) => Promise<void>;

/** To read one journal by its id takes as long as so many in a scan. */
const ID_COST = 20;
const IDS_MIN = 32;
/** The index follows the replica of this node, which may apply a record before its leader does. */
const LOCAL = { isLocal: true } as const;
const ALL_ENTRIES = { indexMin: 0, indexMax: Infinity, types: undefined };
/**
 * Another number whenever the journal may differ. It is null while an attempt may add to it, and
 * while the index hides its length, since it waits for the invoker.
 */
const VERSIONS = `SELECT id, CASE
  WHEN stored_status <> 'invoked' AND (stored_status <> 'inboxed' OR cause <> 'slot')
  THEN hash(id, created_at, modified_at, journal_size, stored_status, payload_key) END AS version
  FROM ${SQL_INDEX_TABLE}`;

/** True if the scan reads all journals, and nothing of their payloads. */
export function isWorthKeeping({ table, columns, filters, rowsMax }: TableScan): boolean {
  const { isOfJournals, payloads = [] } = tableNamed(table);
  const { invocationId, scope, withScopes } = filters[0] ?? {};
  const isWhole = filters.length === 1 && (invocationId ?? scope ?? withScopes) === undefined;
  const hasPayloads = columns.some((name) => payloads.includes(name));
  return isOfJournals === true && isWhole && rowsMax === undefined && !hasPayloads;
}

/** The kept tables of one database; after a failure, they are of no use. */
export class KeptJournals {
  readonly #connection: EngineConnection;
  readonly #create: (table: string, scan: TableScan) => Promise<void>;
  /** Of each table, by its name in statements. */
  readonly #columns = new Map<string, readonly string[]>();

  constructor(
    connection: EngineConnection,
    create: (table: string, scan: TableScan) => Promise<void>,
  ) {
    this.#connection = connection;
    this.#create = create;
  }

  /**
   * Brings a table up to date, once the index is.
   *
   * @returns its name; undefined if it is much faster to read only the entries that are asked for
   */
  async update(asked: TableScan, readInto: ReadInto): Promise<string | undefined> {
    const kept = this.#columns.get(asked.table) ?? [];
    const wanted = new Set(["id", ...kept, ...asked.columns]);
    const scan: TableScan = {
      ...asked,
      columns: tableNamed(asked.table)
        .columns.map(({ name }) => name)
        .filter((name) => wanted.has(name)),
      filters: [LOCAL],
      ...(asked.entries && { entries: ALL_ENTRIES }),
    };
    const [rows, versions] = [`kept ${asked.table}`, `"versions of ${asked.table}"`];
    const ids = wanted.size === kept.length ? await this.#removeChanged(rows, versions) : undefined;
    if (ids === undefined) {
      if (!isDeepStrictEqual(asked.entries, scan.entries)) return undefined;
      // Versions are taken first, so a journal that changes meanwhile is read again next time.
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
    this.#columns.set(asked.table, scan.columns);
    return rows;
  }

  /** Returns the journals that have to be read; undefined if it is faster to read all. */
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
