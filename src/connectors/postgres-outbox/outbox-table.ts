import type { PoisonRecord } from "#connectors/subscriptions/source";
import type { DatabaseClient } from "./database.ts";
import type { OutboxRow } from "./outbox-row.ts";
import type { OutboxSettings } from "./outbox-settings.ts";
import { IS_WRITABLE_SQL, type PrimaryConnection, SERVER_ID_SQL } from "./primary.ts";

/** Maximum number of rows in one batch. `BYTES_MAX` limits the bytes that are read for it. */
const ROWS_MAX = 2_000;
const BYTES_MAX = 16 * 1024 * 1024;
/** Maximum number of rows that are counted for the lag. */
const COUNTED_MAX = 1_000_000;
/** The first key of the advisory lock. The table's OID is the second. */
const LOCK_CLASS = 0x53746574;
/** The text columns of a row, apart from its payload. */
const TEXTS = ["target", "key", "headers", "idempotency_key", "scope", "limit_key"];

/**
 * Sets up a transaction that has statement and lock timeouts, and that commits durably whatever the
 * server's default is.
 */
const BOUNDED = `SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
  SET LOCAL statement_timeout = '30s'; SET LOCAL lock_timeout = '5s';
  SELECT set_config('synchronous_commit', 'on', true)
    WHERE current_setting('synchronous_commit') = 'off';`;

/**
 * SQL for `created_at + delay`, guarded because an overflow in one row would fail the whole
 * statement. Each part of the interval is checked, since PostgreSQL adds them separately.
 */
const DUE = `CASE WHEN created_at BETWEEN '1500-01-01' AND '10000-01-01'
    AND extract(year FROM delay) BETWEEN -2000 AND 10000
    AND extract(day FROM delay) / 366 BETWEEN -2000 AND 10000
    AND extract(hour FROM delay) / 8784 BETWEEN -2000 AND 10000
  THEN created_at + delay END`;

/**
 * The SQLSTATE classes that a single row's contents can cause: invalid data (22) and exceeded
 * limits (54).
 */
const ROW_ERROR_STATES = /^(22|54)...$/;

export interface OutboxBatch {
  readonly rows: readonly OutboxRow[];
  /** Rows that the database cannot send. If there are any, `rows` is empty. */
  readonly unreadable: readonly PoisonRecord[];
  /** True if the batch reached its limit, so that more rows may be waiting. */
  readonly isFull: boolean;
}

interface TableInfo {
  readonly payload_type: string | null;
  readonly sequence: string | null;
  readonly is_permitted: boolean;
}

export interface OutboxPollResult {
  /** False after a switchover or a restart of the server. */
  readonly isPrimary: boolean;
  readonly hasRowSecurity: boolean;
  /** Whether any committed row is waiting. */
  readonly hasRows: boolean;
  /** Number of the table's pages that the database read for this poll. */
  readonly pages: number;
}

/**
 * Runs the SQL statements on an outbox table.
 *
 * Row ids are not in commit order, so they cannot serve as offsets. Instead, committed rows are
 * claimed: under a lock, they get offsets above all earlier ones. The claimed rows form a stream
 * that is the same for every reader. Rows are deleted from its front once they have become calls.
 */
export class OutboxTable {
  readonly #database: DatabaseClient;
  readonly #table: string;
  /**
   * An SQL condition that is true while the connection still leads to the same PostgreSQL server as
   * when this object was created.
   */
  readonly #isSameServer: string;
  /** An SQL expression for the payload as bytes. */
  readonly #payload: string;
  /**
   * The row limit of a read. It shrinks while rows are large, since the database has to read each
   * row to find its size.
   */
  #rowsMax = ROWS_MAX;

  private constructor({ database, id }: PrimaryConnection, table: string, isBinary: boolean) {
    this.#database = database;
    this.#isSameServer = `${SERVER_ID_SQL} = ${id}`;
    this.#table = table;
    this.#payload = isBinary ? "payload" : "convert_to(payload::text, 'UTF8')";
  }

  /** @throws Error that says what is wrong with the table or with the user's privileges */
  static async open(primary: PrimaryConnection, settings: OutboxSettings): Promise<OutboxTable> {
    const { database } = primary;
    const { table, tableName, user } = settings;
    const [info] = await database.query<TableInfo>(
      `SELECT sequence,
         (SELECT atttypid::regtype::text FROM pg_attribute
           WHERE attrelid = found AND attname = 'payload') AS payload_type,
         has_table_privilege(found, 'SELECT') AND has_table_privilege(found, 'UPDATE')
           AND has_table_privilege(found, 'DELETE') AND has_sequence_privilege(sequence, 'UPDATE')
           AS is_permitted
       FROM (SELECT found, pg_get_serial_sequence($1, 'stet_offset') AS sequence
         FROM to_regclass($1) AS found WHERE found IS NOT NULL) AS outbox`,
      [table],
    );
    if (info === undefined || info.sequence === null) {
      throw new Error(
        `there is no table ${tableName} with its sequence. ` +
          `"stet subscriptions outbox-sql --table ${tableName}" prints the SQL that creates them`,
      );
    }
    if (!info.is_permitted) {
      throw new Error(
        `the user ${user} needs SELECT, UPDATE and DELETE on ${tableName}, ` +
          `and UPDATE on the sequence ${info.sequence}`,
      );
    }
    const opened = new OutboxTable(primary, table, info.payload_type === "bytea");
    // This query fails if a column is missing.
    await database.query(opened.#select(0, 0));
    return opened;
  }

  /** Polls the table for waiting rows, without writing anything. */
  async poll(): Promise<OutboxPollResult> {
    const pages = `pg_stat_get_xact_blocks_fetched('${this.#table}'::regclass)::float8`;
    const [result] = await this.#database.query<
      OutboxPollResult & { before: number; after: number }
    >(
      `SELECT ${IS_WRITABLE_SQL} AND ${this.#isSameServer} AS "isPrimary",
         row_security_active('${this.#table}') AS "hasRowSecurity", ${pages} AS before,
         (SELECT true FROM ${this.#table} WHERE error IS NULL ORDER BY stet_offset, id LIMIT 1)
           IS NOT NULL AS "hasRows", ${pages} AS after`,
    );
    const { before, after, ...info } = result as NonNullable<typeof result>;
    return { ...info, pages: after - before };
  }

  /**
   * Returns a warning if row-level security may hide outbox rows from the database user, or else
   * undefined. No row is hidden if SELECT, UPDATE and DELETE each have a policy that permits all
   * rows, and no restrictive policy removes any.
   */
  async findHiding({ tableName, user }: OutboxSettings): Promise<string | undefined> {
    const hiding = await this.#database.query(
      `SELECT FROM unnest('{r,w,d}'::"char"[]) AS command, LATERAL (
         SELECT bool_or(is_open) FILTER (WHERE polpermissive) AS is_permitted,
           bool_and(is_open) FILTER (WHERE NOT polpermissive) AS is_unrestricted
         FROM (SELECT polpermissive,
             coalesce(pg_get_expr(polqual, polrelid) = 'true', NOT polpermissive) AS is_open
           FROM pg_policy WHERE polrelid = $1::regclass AND polcmd IN ('*', command)
             AND EXISTS (SELECT FROM unnest(polroles) AS role
               WHERE CASE role WHEN 0 THEN true ELSE pg_has_role(role, 'USAGE') END)) AS own
       ) AS policies
       WHERE row_security_active($1::regclass)
         AND (is_permitted IS NOT TRUE OR is_unrestricted IS FALSE)`,
      [this.#table],
    );
    if (hiding.length === 0) return undefined;
    return (
      `row-level security may hide rows of ${tableName} from the user ${user}. Run CREATE POLICY ` +
      `stet ON ${this.#table} TO "${user}" USING (true), and exempt the user from ` +
      "restrictive policies"
    );
  }

  /**
   * Assigns offsets to the oldest committed rows, unless claimed rows are still waiting. The
   * transaction is sent as one message, so a node that freezes or dies holds no lock.
   *
   * @param above the highest offset that the partitions have seen. A restore or a failover may have
   *   rolled the sequence back below it. New offsets also exceed the clock in microseconds, which
   *   covers offsets that an earlier reader still has in flight.
   */
  async claim(above: number): Promise<void> {
    const table = this.#table;
    const sequence = `pg_get_serial_sequence('${table}', 'stet_offset')`;
    await this.#database.query(`${BOUNDED}
      SELECT pg_advisory_xact_lock(${LOCK_CLASS}, '${table}'::regclass::oid::int);
      WITH reserved AS MATERIALIZED (
        SELECT setval(${sequence}, ${ROWS_MAX} + greatest(nextval(${sequence}), ${above},
          (extract(epoch FROM clock_timestamp()) * 1e6)::bigint)) - ${ROWS_MAX} AS base
      ), oldest AS MATERIALIZED (
        SELECT id, row_number() OVER (ORDER BY id) AS place FROM (
          SELECT id FROM ${table} WHERE error IS NULL AND stet_offset IS NULL
          ORDER BY stet_offset, id LIMIT ${ROWS_MAX}) AS waiting
        WHERE NOT EXISTS (SELECT FROM ${table} WHERE error IS NULL AND stet_offset IS NOT NULL)
      )
      UPDATE ${table} AS outbox SET stet_offset = base + place FROM oldest, reserved
      WHERE outbox.id = oldest.id AND error IS NULL AND ${this.#isSameServer}`);
  }

  /**
   * Reads the first claimed rows, in order. For a row larger than `rowBytesMax`, it reads only the
   * size.
   */
  async read(rowBytesMax: number): Promise<OutboxBatch> {
    const sql = `${BOUNDED} ${this.#select(this.#rowsMax, rowBytesMax)}`;
    let rows: readonly OutboxRow[];
    try {
      rows = await this.#database.query<OutboxRow>(sql);
    } catch (error) {
      const isOfRow = ROW_ERROR_STATES.test((error as { code?: string }).code ?? "");
      const unreadable = isOfRow ? await this.#findUnreadable() : [];
      if (unreadable.length === 0) throw error;
      return { rows: [], unreadable, isFull: true };
    }
    const isLarge = rows.reduce((sum, { bytes }) => sum + bytes, 0) >= BYTES_MAX;
    const isFull = isLarge || rows.length === this.#rowsMax;
    this.#rowsMax = isLarge ? rows.length : Math.min(2 * this.#rowsMax, ROWS_MAX);
    return { rows, unreadable: [], isFull };
  }

  /**
   * Finds the unreadable rows by making the database try each claimed row, since its error does not
   * name the row.
   */
  async #findUnreadable(): Promise<readonly PoisonRecord[]> {
    const texts = TEXTS.map((name) => `convert_to(${name}::text, 'UTF8')`);
    const claimed = `FROM ${this.#table} WHERE error IS NULL AND stet_offset`;
    const found = await this.#database.query<{ key: string; value: string }>(`${BOUNDED}
      DO $$ DECLARE stet_place bigint; stet_found text[] := '{}'; BEGIN
        FOR stet_place IN SELECT stet_offset ${claimed} IS NOT NULL
          ORDER BY stet_offset LIMIT ${this.#rowsMax}
        LOOP BEGIN
          PERFORM ${this.#payload}, ${texts.join(", ")} ${claimed} = stet_place;
        EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
          stet_found := stet_found
            || ARRAY[stet_place::text, regexp_replace(SQLERRM, '[^ -~]', '?', 'g')];
        END; END LOOP;
        PERFORM set_config('stet.unreadable', json_object(stet_found)::text, true);
      END $$;
      SELECT * FROM json_each_text(current_setting('stet.unreadable')::json)
      WHERE ${this.#isSameServer}`);
    return found.map(({ key, value }) => ({
      offset: Number(key),
      code: "INVALID_ARGUMENT",
      message: `the row cannot be read as UTF-8: ${value}`,
    }));
  }

  /** Deletes rows that have become calls. */
  async remove(offsets: readonly number[]): Promise<void> {
    await this.#database.query(`${BOUNDED}
      DELETE FROM ${this.#table} WHERE error IS NULL AND stet_offset = ANY('{${offsets.join()}}')`);
  }

  /**
   * Removes rows from the stream and stores their errors. The update must be durable, because a row
   * that reappeared with its old offset would be dropped as a duplicate. Once its error is cleared,
   * a row is claimed again like a new one.
   */
  async refuse(rows: readonly PoisonRecord[]): Promise<void> {
    // Use only printable ASCII, which every database encoding supports.
    const reasons = rows.map(({ code, message }) => `${code}: ${message}`.replace(/[^ -~]/g, "?"));
    await this.#database.query(
      `UPDATE ${this.#table} AS outbox SET stet_offset = NULL, error = refused.reason
       FROM unnest($1::bigint[], $2::text[]) AS refused (place, reason)
       WHERE error IS NULL AND stet_offset = ANY($1) AND stet_offset = refused.place
         AND CASE current_setting('synchronous_commit') WHEN 'off'
           THEN set_config('synchronous_commit', 'on', true) = 'on' ELSE true END`,
      [rows.map(({ offset }) => offset), reasons],
    );
  }

  async count(): Promise<{ readonly lag: number; readonly refused: number }> {
    const [counts] = await this.#database.query<{ lag: number; refused: number }>(`${BOUNDED}
      SELECT count(*) FILTER (WHERE error IS NULL)::int AS lag, count(error)::int AS refused
      FROM (SELECT error FROM ${this.#table} LIMIT ${COUNTED_MAX}) AS counted`);
    return counts ?? { lag: 0, refused: 0 };
  }

  #select(rowsMax: number, rowBytesMax: number): string {
    const sizes = [this.#payload, ...TEXTS.map((name) => `${name}::text`)];
    const bytes = sizes.map((value) => `coalesce(octet_length(${value}), 0)::float8`).join(" + ");
    const ifSmall = (value: string, name: string): string =>
      `CASE WHEN bytes <= ${rowBytesMax} THEN ${value} END AS ${name}`;
    return `SELECT stet_offset::text AS offset, call_id::text, bytes,
        extract(epoch FROM created_at)::text AS created_s,
        extract(epoch FROM delay)::text AS delay_s, extract(epoch FROM ${DUE})::text AS due_s,
        ${ifSmall(this.#payload, "payload")},
        ${TEXTS.map((name) => ifSmall(`${name}::text`, name)).join(", ")}
      FROM (SELECT *, sum(bytes) OVER (ORDER BY stet_offset) - bytes AS bytes_before FROM (
        SELECT *, ${bytes} AS bytes FROM ${this.#table}
        WHERE error IS NULL AND stet_offset IS NOT NULL ORDER BY stet_offset LIMIT ${rowsMax}
      ) AS claimed) AS summed
      WHERE bytes_before < ${BYTES_MAX} AND ${this.#isSameServer} ORDER BY stet_offset`;
  }
}
