/** Steps of invocations, as people read them. */
import { CANCEL_SIGNAL } from "#core/model/index";
import type { Times } from "../times.ts";

export interface JournalRow {
  readonly id: string;
  readonly index: number;
  readonly entry_type: string;
  readonly name?: string;
  readonly appended_at?: string;
  /** The entry without its values. */
  readonly entry_lite_json?: string;
}

/** Columns of it, as SELECT names them. */
export const JOURNAL_COLUMNS = "id, index, entry_type, name, appended_at, entry_lite_json";

type Facts = Readonly<Record<string, unknown>>;

/** What an entry says of itself, whatever its kind: whom it calls, until when it sleeps. */
export function describeStep(row: JournalRow, times: Times): string {
  const { name = row.name, ty: _, ...facts } = factsOf(row);
  const said = Object.entries(facts).map(([field, value]) => printFact(field, value, times));
  return [name && `"${String(name)}"`, ...said].filter((part) => part).join(" ");
}

function printFact(field: string, value: unknown, times: Times): string | undefined {
  if (typeof value === "number") {
    return field.endsWith("_time") && value > 0 ? `until ${untilText(value, times)}` : undefined;
  }
  if (typeof value !== "string") return printNamed(value as Facts);
  if (field === "key") return `"${value}"`;
  return field === "result" ? value.replace(/\B[A-Z]/g, " $&").toLowerCase() : value;
}

function untilText(atMs: number, times: Times): string {
  const at = new Date(atMs).toISOString();
  return `${at.slice(0, 19).replace("T", " ")}Z (${times.at(at)})`;
}

/** Values in the JSON that the entry's kind stands before. */
function factsOf({ entry_lite_json: text = "{}" }: JournalRow): Facts {
  const parsed = JSON.parse(text) as { readonly Command?: Facts; readonly Notification?: Facts };
  const [inner] = Object.values(parsed.Command ?? {});
  return (inner ?? parsed.Notification ?? {}) as Facts;
}

/** Another invocation, a handler or a signal. */
function printNamed(value: Facts): string | undefined {
  const [[kind = "", named] = []] = Object.entries(value);
  if (typeof named === "string") return named;
  if (typeof named === "number") {
    return kind.endsWith("Index") && named === CANCEL_SIGNAL ? "cancel" : undefined;
  }
  const { name, service_name, key, service_key, handler, service_handler } = named as Facts;
  const parts = [name ?? service_name, key ?? service_key, handler ?? service_handler];
  return parts.filter((part) => part !== undefined && part !== null).join("/");
}
