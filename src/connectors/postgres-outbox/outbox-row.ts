/** Converts a row of the outbox table into a stream record. */

import type { PoisonRecord, StreamRecord } from "#connectors/subscriptions/source";
import { shortenText } from "#core/model/index";

/** A row as the database returns it. */
export interface OutboxRow {
  readonly offset: string;
  readonly call_id: string;
  /** The total size of the payload and the text columns. */
  readonly bytes: number;
  readonly created_s: string;
  /** The delay in seconds, counting a month as 30 days. */
  readonly delay_s: string | null;
  /** `created_at + delay`; null if either is missing or thousands of years away. */
  readonly due_s: string | null;
  readonly payload: Uint8Array | null;
  readonly target: string | null;
  readonly key: string | null;
  /** The headers as JSON text. */
  readonly headers: string | null;
  readonly idempotency_key: string | null;
  readonly scope: string | null;
  readonly limit_key: string | null;
}

const TARGET = /^([^/]+)\/([^/]+)$/;
const SHOWN_LENGTH_MAX = 100;
/** The last moment of the year 9999. */
const START_MS_MAX = 253_402_300_799_999;
const NOTHING = new Uint8Array();

export function recordOfRow(row: OutboxRow, rowBytesMax: number): StreamRecord | PoisonRecord {
  const offset = Number(row.offset);
  const invalid = (message: string): PoisonRecord => ({
    offset,
    code: "INVALID_ARGUMENT",
    message,
  });
  if (row.bytes > rowBytesMax) {
    const message = `the row has ${row.bytes} bytes; the limit is ${rowBytesMax}`;
    return { offset, code: "PAYLOAD_TOO_LARGE", message };
  }
  const [, service, handler] = TARGET.exec(row.target ?? "") ?? [];
  if (service === undefined || handler === undefined) {
    const shown = shortenText(row.target ?? "", SHOWN_LENGTH_MAX);
    return invalid(`the target '${shown}' must have the form Service/handler`);
  }
  const headers = headersOf(row.headers);
  if (headers === undefined)
    return invalid("headers must be a JSON object whose values are strings");
  const startMs = startOf(row);
  if (startMs !== undefined && !(startMs >= 0 && startMs <= START_MS_MAX)) {
    return invalid("created_at and delay must give a time between the years 1970 and 9999");
  }
  if (row.idempotency_key === "") return invalid("idempotency_key is empty: use NULL for none");
  return {
    offset,
    target: { service, handler },
    key: row.key ?? undefined,
    payload: row.payload ?? NOTHING,
    headers,
    startMs,
    uniqueId: row.call_id,
    idempotencyKey: row.idempotency_key ?? undefined,
    scope: row.scope ?? undefined,
    limitKey: row.limit_key ?? undefined,
  };
}

/** Returns the time at which the call starts, or undefined if it starts immediately. */
function startOf({ created_s, delay_s, due_s }: OutboxRow): number | undefined {
  if (due_s === null) return Number(delay_s) > 0 ? Number.POSITIVE_INFINITY : undefined;
  return Number(due_s) > Number(created_s) ? Math.ceil(Number(due_s) * 1_000) : undefined;
}

/** Parses the headers. Returns undefined if they are not a JSON object of strings. */
function headersOf(json: string | null): StreamRecord["headers"] | undefined {
  let headers: unknown;
  try {
    headers = JSON.parse(json ?? "null") ?? {};
  } catch {
    return undefined;
  }
  if (typeof headers !== "object" || Array.isArray(headers)) return undefined;
  const entries = Object.entries(headers as object);
  if (entries.some(([, value]) => typeof value !== "string")) return undefined;
  return entries.map(([name, value]) => [name.toLowerCase(), value]);
}
