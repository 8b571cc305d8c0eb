import { type AuditPage, type AuditRow, formatAuditDetails } from "#core/api-types/audit";
import type { AuditStore } from "#runtime/partition/index";

export interface AuditSearchOptions {
  readonly limit: number;
  /** Only audit entries with a lower sequence number than this are returned. */
  readonly before?: number | undefined;
  /** Only audit entries with a higher sequence number than this are returned. */
  readonly after?: number;
  readonly sinceMs: number;
  readonly access?: AuditRow["access"] | undefined;
  readonly result?: AuditRow["result"] | undefined;
  readonly text?: string | undefined;
}

/** Entries per read. The log can only be read forwards, so a backward search reads it in blocks. */
const BLOCK = 500;
/** Maximum entries that one request scans. The next request continues from there. */
const SCANNED_MAX = 20_000;

/** Searches the audit log from the newest entry to the oldest, and returns one page. */
export async function findAuditEntries(
  store: Pick<AuditStore, "segments" | "lines">,
  wanted: AuditSearchOptions,
): Promise<AuditPage> {
  const segments = await store.segments();
  const oldest = segments.find(({ endMs }) => endMs >= wanted.sinceMs)?.first ?? Infinity;
  const newest = segments.at(-1)?.last ?? 0;
  let before = Math.min(wanted.before ?? Infinity, newest + 1);
  const scanStart = Math.max(oldest, before - SCANNED_MAX, (wanted.after ?? 0) + 1);
  const entries: AuditRow[] = [];
  while (before > scanStart) {
    const first = Math.max(scanStart, before - BLOCK);
    for (const row of (await readBlock(store, first, before)).toReversed()) {
      if (!isWanted(row, wanted)) continue;
      entries.push(row);
      if (entries.length === wanted.limit) return { entries, next_before: row.number };
    }
    before = first;
  }
  return { entries, next_before: before > oldest ? before : null };
}

async function readBlock(
  store: Pick<AuditStore, "lines">,
  first: number,
  before: number,
): Promise<AuditRow[]> {
  const rows: AuditRow[] = [];
  for await (const line of store.lines(first - 1)) {
    const row = JSON.parse(line) as AuditRow;
    if (row.number >= before) break;
    rows.push(row);
  }
  return rows;
}

function isWanted(row: AuditRow, { access, result, text, sinceMs }: AuditSearchOptions): boolean {
  if (access !== undefined && row.access !== access) return false;
  if (result !== undefined && row.result !== result) return false;
  if (Date.parse(row.time) < sinceMs) return false;
  if (text === undefined) return true;
  const { identity, address, operation, target, error, request_id: requestId } = row;
  const said = [identity, address, operation, target, formatAuditDetails(row), error, requestId]
    .join("\n")
    .toLowerCase();
  return said.includes(text.trim().toLowerCase());
}
