/** Builds SQL fragments that safely quote user input. */

export function sqlLiteral(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** Builds the condition that a column has one of the values. */
export function sqlOneOf(column: string, values: readonly string[]): string {
  return values.length === 1
    ? `${column} = ${sqlLiteral(values[0] as string)}`
    : `${column} IN (${values.map(sqlLiteral).join(", ")})`;
}

/** Joins conditions with AND into a WHERE clause. Returns an empty string if there are none. */
export function whereAll(conditions: readonly (string | undefined)[]): string {
  const given = conditions.filter((condition) => condition !== undefined);
  return given.length === 0 ? "" : ` WHERE ${given.join(" AND ")}`;
}
