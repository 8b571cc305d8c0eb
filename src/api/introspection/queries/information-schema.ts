import { parseQueueNumber } from "#core/model/index";
import { CATALOG_NAME, SCHEMA_NAME, SQL_TYPES, TABLES } from "../catalogue.ts";
import { type AnyTable, type Cell, type ColumnShorthand, defineColumns, table } from "../table.ts";
import { limitSlotsTable } from "../tables/sys-limits.ts";

const PREFIX = "stet_information_schema_";

/** Returns the engine's name for a table of `information_schema`. */
export function informationTableName(name: string): string {
  return `${PREFIX}${name.toLowerCase()}`;
}

type Line = readonly Cell[];
type Head = ColumnShorthand<Line>[0];

/** Defines a table with fixed rows. */
function informationTable(name: string, heads: readonly Head[], rows: readonly Line[]): AnyTable {
  return table<Line>({
    name: informationTableName(name),
    description: `The ${name} that SQL knows`,
    columns: defineColumns(heads.map((head, at) => [head, "", (row: Line) => row[at]])),
    pushed: {},
    scan: () => [rows],
  });
}

const TABLE_NAME_COLUMNS = ["text table_catalog", "text table_schema", "text table_name"] as const;
const tableNameCellsOf = ({ name }: AnyTable): Line => [CATALOG_NAME, SCHEMA_NAME, name];
const all = [...TABLES.values()];

const columns = informationTable(
  "columns",
  [
    ...TABLE_NAME_COLUMNS,
    "text column_name",
    "uint64 ordinal_position",
    "text column_default",
    "text is_nullable",
    "text data_type",
  ],
  all.flatMap((described) =>
    described.columns.map(({ name, type, isNullable }, index) => {
      const columnInfo = [
        name,
        index,
        undefined,
        isNullable === false ? "NO" : "YES",
        SQL_TYPES[type],
      ];
      return [...tableNameCellsOf(described), ...columnInfo];
    }),
  ),
);
const tables = informationTable(
  "tables",
  [...TABLE_NAME_COLUMNS, "text table_type"],
  all.map((each) => [...tableNameCellsOf(each), each.isView === true ? "VIEW" : "BASE TABLE"]),
);
const views = informationTable(
  "views",
  [...TABLE_NAME_COLUMNS, "text definition"],
  all.map(tableNameCellsOf),
);
const schemata = informationTable(
  "schemata",
  ["text catalog_name", "text schema_name"],
  [SCHEMA_NAME, "information_schema"].map((name) => [CATALOG_NAME, name]),
);

/**
 * An internal table with the numeric ids of the paused queues. Other tables need it, and users do
 * not query it.
 */
export const pausedQueuesTable = table<string>({
  name: "stet_paused_queues",
  description: "Queues that are paused",
  columns: defineColumns([["uint64 number", "", parseQueueNumber]]),
  pushed: {},
  scan: ({ rules }) => [rules().pausedQueues],
});

/**
 * Tables that describe the other tables, and internal helper tables, by their names in the engine.
 */
export const INFORMATION_TABLES: ReadonlyMap<string, AnyTable> = new Map(
  [columns, tables, views, schemata, pausedQueuesTable, limitSlotsTable].map((described) => [
    described.name,
    described,
  ]),
);
