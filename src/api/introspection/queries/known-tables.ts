import type { ClientVisibility } from "#security/permissions/view";
import { CATALOG_NAME, SCHEMA_NAME, SQL_TYPES, TABLES } from "../catalogue.ts";
import { type KnownTable, parseArrowType } from "../dialect/index.ts";
import { planningError, QueryError } from "../query-error.ts";
import { INFORMATION_TABLES, informationTableName } from "./information-schema.ts";

const INFORMATION_SCHEMA = "information_schema";

/**
 * Finds a table by its name, which may have a schema and a catalogue in front.
 * @param view defines what the caller may see
 * @throws QueryError if the table does not exist, or the caller may not read it
 */
export function findKnownTable(
  names: readonly string[],
  { seesPayloads, seesAudit }: ClientVisibility,
): KnownTable {
  const name = names.at(-1) ?? "";
  const schema = names.at(-2) ?? SCHEMA_NAME;
  const catalog = names.at(-3) ?? CATALOG_NAME;
  const isInformation = schema === INFORMATION_SCHEMA;
  const table = isInformation
    ? INFORMATION_TABLES.get(informationTableName(name))
    : TABLES.get(name);
  const isInSchema = isInformation || schema === SCHEMA_NAME;
  if (table === undefined || !isInSchema || catalog !== CATALOG_NAME || names.length > 3) {
    const full = [catalog, schema, name].join(".");
    throw planningError(`table '${full}' not found`);
  }
  if (table.isAudit === true && !seesAudit) {
    const text = `${table.name} needs the role admin, without limits`;
    throw new QueryError("ROLE_INSUFFICIENT", text);
  }
  const columns = table.columns.map((column) => ({
    name: column.name,
    engineName: column.name,
    type: parseArrowType(isInformation && column.type === "text" ? "Utf8" : SQL_TYPES[column.type]),
    isWithheld: !seesPayloads && table.payloads?.includes(column.name) === true,
    // The `scope` column was added to this table later. In a join, an unqualified `scope` resolves
    // to the other table, so that older statements keep their meaning.
    yields: table.yieldsScope && column.name === "scope",
  }));
  return { qualifier: names.join("."), engineName: table.name, columns };
}
