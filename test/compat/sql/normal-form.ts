/** What two servers cannot agree on, such as ids and times, replaced by what it stands for. */

/** Names for ids of one server. */
export type Names = ReadonlyMap<string, string>;

const RULES: readonly (readonly [pattern: RegExp, by: string])[] = [
  [/\b(inv|dp|vq|mut|sign)_[0-9A-Za-z]+(_\d+)?/g, "<$1>"],
  [/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, "<time>"],
  [/\b1[6-9]\d{11}\b/g, "<time>"],
  [/\b[0-9a-f]{32}\b/g, "<trace>"],
  // Up to an hour; longer ones are settings.
  [/P0D|PT[0-3]?\d{0,3}(\.\d+)?S/g, "<short>"],
  [/\b\d+\.\d+\.\d+\b/g, "<version>"],
  [/"sequence_number":\d+/g, '"sequence_number":0'],
];

/**
 * The rows of an answer, ready to be compared.
 *
 * @param sql says whether their order counts
 */
export function normalRows(rows: string, sql: string, names: Names): readonly string[] {
  // Longer numbers than JavaScript has.
  const parsed = JSON.parse(rows.replace(/:(\d{16,})/g, ':"$1"')) as readonly object[];
  const lines = parsed.map((row) => normalText(JSON.stringify(row), names));
  return /order by[^)]*$/i.test(sql) ? lines : lines.sort();
}

function normalText(text: string, names: Names): string {
  let normal = text;
  for (const [id, name] of names) normal = normal.replaceAll(id, `<${name}>`);
  for (const [pattern, by] of RULES) normal = normal.replace(pattern, by);
  return normal;
}
