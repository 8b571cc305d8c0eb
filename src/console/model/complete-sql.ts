/** Autocompletion of table names, column names and keywords in a SQL statement. */

/** The column names of each SQL table. */
export type SqlColumnsByTable = ReadonlyMap<string, readonly string[]>;

export interface SqlCompletion {
  /** The start of the word that a suggestion replaces. `to` is its end. */
  readonly from: number;
  readonly to: number;
  readonly names: readonly { readonly name: string; readonly kind: string }[];
}

const NAMES_MAX = 8;
const KEYWORDS = "SELECT,FROM,WHERE,GROUP BY,ORDER BY,LIMIT,JOIN,HAVING,DISTINCT,BETWEEN,INTERVAL";
/** Matches string literals and comments, including unterminated ones. */
const NO_CODE = /'[^']*(?:'|$)|--.*|\/\*[\s\S]*?(?:\*\/|$)/g;
const SOURCE = /\b(?:from|join)\s+(\w+)(?:\s+(?:as\s+)?(?!join\b)(\w+))?/gi;

/**
 * Returns suggestions for the word at the caret, or undefined if there are none.
 *
 * @param isExplicit the user requested completion, so suggest names even before the first letter
 */
export function completeSql(
  text: string,
  caret: number,
  schema: SqlColumnsByTable,
  isExplicit = false,
): SqlCompletion | undefined {
  const blank = (part: string) => part.replace(NO_CODE, (found) => "'".repeat(found.length));
  // Suggest nothing inside a string literal or a comment. To detect that, put an `x` at the caret,
  // mask all literals and comments, and check whether the `x` survives.
  const before = blank(`${text.slice(0, caret)}x`);
  if (!before.endsWith("x")) return undefined;
  const word = /\w*$/.exec(before.slice(-200, -1))?.[0] ?? "";
  const from = caret - word.length;
  const head = before.slice(Math.max(0, from - 200), from);
  const owner = /(\w+)\.$/.exec(head)?.[1];
  const isTable = /\b(?:from|join|describe)\s+$/i.test(head);
  if (/^\d/.test(word) || (word === "" && !isExplicit && !isTable && !owner)) return undefined;
  // Suggest shorter table names first, since the user can reach the longer ones by typing more
  // letters.
  const tables = [...schema.keys()].sort((left, right) => (word ? left.length - right.length : 0));
  const all = isTable ? named(tables, "table") : namesIn(blank(text), owner, schema);
  const typed = word.toLowerCase();
  const at = ({ name }: { readonly name: string }) => name.toLowerCase().indexOf(typed);
  // The typed text may match anywhere in a name, but only at the start of a keyword. Nothing is
  // suggested if the only match is already typed in full.
  const found = all.filter((each) => at(each) === 0 || (at(each) > 0 && each.kind !== "keyword"));
  const names = found.sort((left, right) => Math.sign(at(left)) - Math.sign(at(right)));
  if (names.every(({ name }) => name.toLowerCase() === typed)) return undefined;
  const to = caret + (/^\w*/.exec(text.slice(caret))?.[0].length ?? 0);
  return { from, to, names: names.slice(0, NAMES_MAX) };
}

/**
 * Returns the column names to suggest: those of the tables in the statement, or of all tables if it
 * names none yet. Adds SQL keywords, unless the word is qualified by a table name or alias
 * (`owner`).
 */
function namesIn(code: string, owner: string | undefined, schema: SqlColumnsByTable) {
  const read = [...code.matchAll(SOURCE)]
    .filter(([, table, alias]) => owner === undefined || owner === table || owner === alias)
    .map(([, table = ""]) => table.toLowerCase())
    .filter((table) => schema.has(table));
  const tables = read.length > 0 ? read : [...schema.keys()];
  const columns = new Map<string, string>();
  for (const table of tables) {
    for (const name of schema.get(table) ?? []) {
      columns.set(name, (columns.get(name) ?? table) === table ? table : "several tables");
    }
  }
  const keywords = owner === undefined ? named(KEYWORDS.split(","), "keyword") : [];
  const names = [...columns].map(([name, kind]) => ({ name, kind }));
  return read.length > 0 ? [...names, ...keywords] : [...keywords, ...names];
}

function named(names: Iterable<string>, kind: string) {
  return [...names].map((name) => ({ name, kind }));
}
