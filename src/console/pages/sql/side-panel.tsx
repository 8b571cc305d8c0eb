import { runSql } from "../../api/client.ts";
import { linkTo } from "../../frame/router.ts";
import type { SqlColumnsByTable } from "../../model/complete-sql.ts";
import { oneLine } from "../../model/format.ts";
import { clearSqlHistory, statementHistory } from "./history.ts";

const COLUMNS = `SELECT table_name, column_name FROM information_schema.columns
WHERE table_schema = 'public' ORDER BY table_name, ordinal_position`;

export async function loadSqlSchema(signal: AbortSignal): Promise<SqlColumnsByTable> {
  const { rows } = await runSql(COLUMNS, signal);
  const tables = [...Map.groupBy(rows, (row) => String(row["table_name"]))];
  return new Map(tables.map(([name, all]) => [name, all.map((row) => String(row["column_name"]))]));
}

interface SidePanelProps {
  readonly schema: SqlColumnsByTable;
  readonly onPick: (text: string) => void;
}

/**
 * Lists earlier statements, and the tables with their columns. Clicking a column inserts its name
 * into the editor.
 */
export function SqlSidePanel({ schema, onPick }: SidePanelProps) {
  return (
    <aside class="sheet detail sql-side" aria-label="History and tables">
      {statementHistory.value.length > 0 && (
        <>
          <h2 class="caption">
            History
            <button type="button" class="plain" onClick={clearSqlHistory}>
              Clear
            </button>
          </h2>
          <ul class="history" aria-label="History">
            {statementHistory.value.map((q) => (
              <li key={q}>
                <a class="ink mono users" href={linkTo(["sql"], { q })} title={q}>
                  {oneLine(q)}
                </a>
              </li>
            ))}
          </ul>
        </>
      )}
      <h2 class="caption">Tables</h2>
      {[...schema].map(([table, columns]) => (
        <details key={table}>
          <summary class="mono">{table}</summary>
          <ul>
            {columns.map((name) => (
              <li key={name}>
                <button type="button" class="plain" onClick={() => onPick(name)}>
                  <code>{name}</code>
                </button>
              </li>
            ))}
          </ul>
        </details>
      ))}
    </aside>
  );
}
