type Row = Readonly<Record<string, unknown>>;

/** Returns the names of all columns. It reads every row, because rows omit null values. */
export function columnNamesOf(rows: readonly Row[]): readonly string[] {
  return [...new Set(rows.flatMap((row) => Object.keys(row)))];
}

/** Formats rows as CSV, with a header line. */
export function toCsv(rows: readonly Row[]): string {
  const columns = columnNamesOf(rows);
  const lines = rows.map((row) => columns.map((name) => cellOf(row[name])).join(","));
  return [columns.map(cellOf).join(","), ...lines, ""].join("\r\n");
}

function cellOf(value: unknown): string {
  const text = sqlValueToText(value);
  // Spreadsheets treat cells that begin with these characters as formulas, and cells may contain
  // user input.
  const safe = /^[=+\-@\t\r]/.test(text) && typeof value !== "number" ? `'${text}` : text;
  return /[",\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/** Formats a value of a result row as text. */
export function sqlValueToText(value: unknown): string {
  if (value === null || value === undefined) return "";
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}
