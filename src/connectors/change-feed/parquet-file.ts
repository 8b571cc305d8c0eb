/** Uses DuckDB to encode changes as a Parquet file. The first export loads this module. */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type DuckDBAppender, DuckDBInstance } from "@duckdb/node-api";
import { type FeedEvent, jsonTextOf } from "./feed-event.ts";

/** Number of rows to append before yielding to the event loop. */
const ROWS_PER_TURN = 250;

type Cell = string | number | Uint8Array | undefined;

/**
 * A Parquet column: its name, its SQL type, and a function that extracts its cell from an event.
 * @param json the value of the event as text, if it is JSON
 */
type Column = readonly [
  name: string,
  type: string,
  cell: (event: FeedEvent, json?: string) => Cell,
];

/** Times are appended as milliseconds, and converted when the file is written. */
const TIME = "TIMESTAMPTZ";

const COLUMNS: readonly Column[] = [
  ["id", "VARCHAR", (event) => event.id],
  ["partition", "BIGINT", (event) => event.partition],
  ["number", "BIGINT", (event) => event.number],
  ["time", TIME, (event) => event.timeMs],
  ["type", "VARCHAR", (event) => event.type],
  ["service", "VARCHAR", (event) => event.service],
  ["scope", "VARCHAR", (event) => event.scope],
  ["key", "VARCHAR", (event) => event.key],
  ["name", "VARCHAR", (event) => event.name],
  ["cause", "VARCHAR", (event) => event.cause],
  ["handler", "VARCHAR", (event) => event.handler],
  ["invocation_id", "VARCHAR", (event) => event.invocationId],
  ["created_at", TIME, (event) => event.createdAtMs],
  ["value", "VARCHAR", (_event, json) => json],
  ["value_bytes", "BLOB", (event, json) => (json === undefined ? event.value : undefined)],
  ["failure_code", "BIGINT", (event) => event.failure?.code],
  ["failure_message", "VARCHAR", (event) => event.failure?.message],
];

export async function encodeAsParquet(events: readonly FeedEvent[]): Promise<Uint8Array> {
  const instance = await DuckDBInstance.create(":memory:", {
    threads: "1",
    temp_directory: "",
    autoinstall_known_extensions: "false",
    autoload_known_extensions: "false",
  });
  const connection = await instance.connect();
  let folder: string | undefined;
  try {
    const stored = COLUMNS.map(([name, type]) => `"${name}" ${type === TIME ? "BIGINT" : type}`);
    await connection.run(`CREATE TABLE changes (${stored.join(", ")})`);
    const appender = await connection.createAppender("changes");
    for (const [index, event] of events.entries()) {
      const json = event.value && jsonTextOf(event.value);
      for (const [, , cell] of COLUMNS) append(appender, cell(event, json));
      appender.endRow();
      if (index % ROWS_PER_TURN === 0) await nextTurn();
    }
    appender.closeSync();
    folder = await mkdtemp(join(tmpdir(), "stet-export-"));
    const path = join(folder, "changes.parquet");
    const shown = COLUMNS.map(([name, type]) =>
      type === TIME ? `make_timestamptz("${name}" * 1000) AS "${name}"` : `"${name}"`,
    );
    const target = `'${path.replaceAll("'", "''")}' (FORMAT parquet, COMPRESSION zstd)`;
    await connection.run(`COPY (SELECT ${shown.join(", ")} FROM changes) TO ${target}`);
    return await readFile(path);
  } finally {
    connection.closeSync();
    instance.closeSync();
    if (folder !== undefined) await rm(folder, { recursive: true, force: true });
  }
}

function append(appender: DuckDBAppender, cell: Cell): void {
  if (cell === undefined) appender.appendNull();
  else if (typeof cell === "string") appender.appendVarchar(cell);
  else if (typeof cell === "number") appender.appendBigInt(BigInt(cell));
  else appender.appendBlob(cell);
}
