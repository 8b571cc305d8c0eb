/** The outbox table as applications create it. */

export const DEFAULT_TABLE = "stet_outbox";

/** A valid table name. It is short enough for the names that are derived from it. */
const NAME = /^(?:[A-Za-z_][A-Za-z0-9_]{0,62}\.)?[A-Za-z_][A-Za-z0-9_]{0,53}$/;

export const TABLE_NAME_RULE =
  "the name of a table has up to 54 letters, digits and underscores, " +
  "and may follow a schema and a dot";

/**
 * Quotes a table name for SQL, keeping its case. Returns undefined if the name breaks
 * `TABLE_NAME_RULE`.
 */
export function quoteTable(name: string, suffix = ""): string | undefined {
  if (!NAME.test(name)) return undefined;
  return `"${name.replace(".", '"."')}${suffix}"`;
}

/** Returns the statements that create the table, or undefined if the name is not allowed. */
export function createOutboxTableSql(name: string): string | undefined {
  const table = quoteTable(name);
  if (table === undefined) return undefined;
  return `CREATE TABLE ${table} (
  -- The application sets these:
  target          text NOT NULL, -- 'Service/handler'
  key             text,          -- of the object or workflow
  payload         json,          -- may also be jsonb, text or bytea
  headers         jsonb,         -- {"name": "value"}
  delay           interval,      -- from created_at
  idempotency_key text,
  scope           text,
  limit_key       text,
  -- Why a row cannot become a call. Set it to NULL to try again.
  error           text,
  -- Leave these to the database and to Stet:
  id              bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  call_id         uuid NOT NULL DEFAULT gen_random_uuid(),
  created_at      timestamptz NOT NULL DEFAULT clock_timestamp(),
  stet_offset     bigint CHECK (stet_offset IS NULL OR error IS NULL)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);
CREATE SEQUENCE ${quoteTable(name, "_offsets")} OWNED BY ${table}.stet_offset;
CREATE INDEX ON ${table} (stet_offset, id) WHERE error IS NULL;`;
}
