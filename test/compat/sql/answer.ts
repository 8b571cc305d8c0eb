import { type DataType, tableFromIPC } from "apache-arrow";

/** What a server says to a statement. */
export type Answer =
  | {
      /** `name: type` of each, as a reader of Arrow sees them. */
      readonly columns: readonly string[];
      /** The text of the list of rows, digits and all. */
      readonly rows: string;
    }
  | { readonly error: string };

const TIMEOUT_MS = 30_000;

/** Asks a server twice: for JSON, which has the values, and for Arrow, which has the types. */
export async function ask(admin: string, sql: string): Promise<Answer> {
  const json = await post(admin, sql, "application/json");
  const text = await json.text();
  if (!json.ok) return { error: messageOf(text) };
  const arrow = await post(admin, sql, undefined);
  const bytes = new Uint8Array(await arrow.arrayBuffer());
  return { columns: readColumns(bytes), rows: rowsOf(text) };
}

/** The list behind `rows`. */
export function rowsOf(json: string): string {
  return json.slice('{"rows":'.length, -1);
}

/** Names and types in an Arrow stream; one that cannot be read is an error. */
export function readColumns(bytes: Uint8Array): readonly string[] {
  const { fields } = tableFromIPC(bytes).schema;
  return fields.map(({ name, type }) => `${name}: ${nameOf(type)}`);
}

function nameOf(type: DataType): string {
  return String(type);
}

function messageOf(text: string): string {
  try {
    const { message } = JSON.parse(text) as { readonly message: string };
    return withoutPrefix(message);
  } catch {
    return text;
  }
}

/** What went wrong, without the words that every message begins with. */
export function withoutPrefix(message: string): string {
  return message.replace(/^Datafusion error: /, "");
}

function post(admin: string, sql: string, accept: string | undefined): Promise<Response> {
  return fetch(`${admin}/query`, {
    method: "POST",
    headers: { "content-type": "application/json", ...(accept === undefined ? {} : { accept }) },
    body: JSON.stringify({ query: sql }),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
}

/** Refusals are the same, whatever their words. */
export function isSameAnswer(one: Answer, other: Answer): boolean {
  if ("error" in one || "error" in other) return "error" in one && "error" in other;
  return one.rows === other.rows && String(one.columns) === String(other.columns);
}
