type Row = Readonly<Record<string, unknown>>;

/** Names of all columns: rows leave out what is null. */
export function columnsOf(rows: readonly Row[]): readonly string[] {
  return [...new Set(rows.flatMap((row) => Object.keys(row)))];
}

/** One line for each row, after one with the names. */
export function toCsv(rows: readonly Row[]): string {
  const columns = columnsOf(rows);
  const lines = rows.map((row) => columns.map((name) => cellOf(row[name])).join(","));
  return [columns.map(cellOf).join(","), ...lines, ""].join("\r\n");
}

function cellOf(value: unknown): string {
  const text = textOf(value);
  // Spreadsheets take these for formulas, and users write them into names.
  const safe = /^[=+\-@\t\r]/.test(text) && typeof value !== "number" ? `'${text}` : text;
  return /[",\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/** A value of an answer as one text. */
export function textOf(value: unknown): string {
  if (value === null || value === undefined) return "";
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}
