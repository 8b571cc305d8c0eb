import type { Poison } from "#connectors/subscriptions/source";
import type { Database } from "./database.ts";
import type { OutboxRow } from "./outbox-row.ts";
import type { OutboxSettings } from "./outbox-settings.ts";
import { IS_WRITABLE, type Primary, SERVER_ID } from "./primary.ts";

/** Rows that are claimed and handed over at once, and the bytes that are read of them. */
const ROWS_MAX = 2_000;
const BYTES_MAX = 16 * 1024 * 1024;
/** Rows that are counted for the lag. */
const COUNTED_MAX = 1_000_000;
/** First key of the advisory lock; the table is the second. */
const LOCK_CLASS = 0x53746574;
/** What a row says besides its payload. */
const TEXTS = ["target", "key", "headers", "idempotency_key", "scope", "limit_key"];

/** A transaction that waits for no lock for long, and is durable whatever the server's default. */
const BOUNDED = `SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
  SET LOCAL statement_timeout = '30s'; SET LOCAL lock_timeout = '5s';
  SELECT set_config('synchronous_commit', 'on', true)
    WHERE current_setting('synchronous_commit') = 'off';`;

/** A sum out of range would fail the statement for all rows. PostgreSQL adds part by part. */
const DUE = `CASE WHEN created_at BETWEEN '1500-01-01' AND '10000-01-01'
    AND extract(year FROM delay) BETWEEN -2000 AND 10000
    AND extract(day FROM delay) / 366 BETWEEN -2000 AND 10000
    AND extract(hour FROM delay) / 8784 BETWEEN -2000 AND 10000
  THEN created_at + delay END`;

/** The classes of SQLSTATE that the content of one row can cause: bad data, and too much of it. */
const OF_A_ROW = /^(22|54)...$/;

export interface Batch {
  readonly rows: readonly OutboxRow[];
  /** Rows that the database cannot send. If there are any, `rows` is empty. */
  readonly unreadable: readonly Poison[];
  /** Whether more rows may wait than it could take. */
  readonly isFull: boolean;
}

interface TableFacts {
  readonly payload_type: string | null;
  readonly sequence: string | null;
  readonly is_permitted: boolean;
}

export interface Look {
  /** False after a switchover, and after a restart. */
  readonly isPrimary: boolean;
  readonly hasRowSecurity: boolean;
  /** Whether any committed row waits. */
  readonly hasRows: boolean;
  /** Of the table, that the database has read to tell. */
  readonly pages: number;
}

/**
 * The statements on an outbox table.
 *
 * Ids are not in the order of commits, so they cannot be offsets. Instead, committed rows are
 * claimed: under a lock they get offsets above all earlier ones. Rows with an offset are a stream
 * that every reader sees alike, whose front is deleted once it has become calls.
 */
export class OutboxTable {
  readonly #database: Database;
  readonly #table: string;
  /** In SQL: whether the connection still leads to the server on which the table was opened. */
  readonly #isSameServer: string;
  /** The payload as bytes, in SQL. */
  readonly #payload: string;
  /** Lower while rows are large, since the database has to look at each to know its size. */
  #rowsMax = ROWS_MAX;

  private constructor({ database, id }: Primary, table: string, isBinary: boolean) {
    this.#database = database;
    this.#isSameServer = `${SERVER_ID} = ${id}`;
    this.#table = table;
    this.#payload = isBinary ? "payload" : "convert_to(payload::text, 'UTF8')";
  }

  /** @throws Error that says what is wrong with the table, or with the rights to it */
  static async open(primary: Primary, settings: OutboxSettings): Promise<OutboxTable> {
    const { database } = primary;
    const { table, tableName, user } = settings;
    const [facts] = await database.query<TableFacts>(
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
    if (facts === undefined || facts.sequence === null) {
      throw new Error(
        `there is no table ${tableName} with its sequence. ` +
          `"stet subscriptions outbox-sql --table ${tableName}" prints the SQL that creates them`,
      );
    }
    if (!facts.is_permitted) {
      throw new Error(
        `the user ${user} needs SELECT, UPDATE and DELETE on ${tableName}, ` +
          `and UPDATE on the sequence ${facts.sequence}`,
      );
    }
    const opened = new OutboxTable(primary, table, facts.payload_type === "bytea");
    // Fails if a column is missing.
    await database.query(opened.#select(0, 0));
    return opened;
  }

  /** Writes nothing. */
  async look(): Promise<Look> {
    const pages = `pg_stat_get_xact_blocks_fetched('${this.#table}'::regclass)::float8`;
    const [look] = await this.#database.query<Look & { before: number; after: number }>(
      `SELECT ${IS_WRITABLE} AND ${this.#isSameServer} AS "isPrimary",
         row_security_active('${this.#table}') AS "hasRowSecurity", ${pages} AS before,
         (SELECT true FROM ${this.#table} WHERE error IS NULL ORDER BY stet_offset, id LIMIT 1)
           IS NOT NULL AS "hasRows", ${pages} AS after`,
    );
    const { before, after, ...facts } = look as NonNullable<typeof look>;
    return { ...facts, pages: after - before };
  }

  /**
   * Why row-level security may hide rows from the user; undefined if it cannot. It cannot if, for
   * each command, a policy permits all rows and no restrictive one takes any away.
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
   * Gives offsets to the oldest committed rows, unless claimed ones still wait. It is one message,
   * so a node that freezes or dies holds no lock.
   *
   * @param above the highest offset that partitions know. A restore or a failover may have set the
   *   sequence back below it, and the clock covers what an earlier reader still has under way.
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

  /** The first claimed rows, in order. Of a row above `rowBytesMax`, only the size is read. */
  async read(rowBytesMax: number): Promise<Batch> {
    const sql = `${BOUNDED} ${this.#select(this.#rowsMax, rowBytesMax)}`;
    let rows: readonly OutboxRow[];
    try {
      rows = await this.#database.query<OutboxRow>(sql);
    } catch (error) {
      const isOfRow = OF_A_ROW.test((error as { code?: string }).code ?? "");
      const unreadable = isOfRow ? await this.#findUnreadable() : [];
      if (unreadable.length === 0) throw error;
      return { rows: [], unreadable, isFull: true };
    }
    const isLarge = rows.reduce((sum, { bytes }) => sum + bytes, 0) >= BYTES_MAX;
    const isFull = isLarge || rows.length === this.#rowsMax;
    this.#rowsMax = isLarge ? rows.length : Math.min(2 * this.#rowsMax, ROWS_MAX);
    return { rows, unreadable: [], isFull };
  }

  /** Has the database try the claimed rows one by one, since its error does not name the row. */
  async #findUnreadable(): Promise<readonly Poison[]> {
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
   * Takes rows out of the stream, durably: one that came back with its offset would count as seen.
   * Without its error, a row is claimed again like a new one.
   */
  async refuse(rows: readonly Poison[]): Promise<void> {
    // Any encoding of a database has these characters.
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
