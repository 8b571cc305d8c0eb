import { type AuditPage, type AuditRow, printDetails } from "#core/api-types/audit";
import type { AuditStore } from "#runtime/partition/index";

export interface WantedEntries {
  readonly limit: number;
  /** Number of the entry behind the newest one that is wanted. */
  readonly before?: number | undefined;
  /** Number of the entry before the oldest one that is wanted. */
  readonly after?: number;
  readonly sinceMs: number;
  readonly access?: AuditRow["access"] | undefined;
  readonly result?: AuditRow["result"] | undefined;
  readonly text?: string | undefined;
}

/** Entries that are read at a time: the log can only be read forwards. */
const BLOCK = 500;
/** Entries that one request looks at; the next one goes on from there. */
const LOOKED_AT_MAX = 20_000;

/** Looks for entries from the newest to the oldest. */
export async function findEntries(
  store: Pick<AuditStore, "segments" | "lines">,
  wanted: WantedEntries,
): Promise<AuditPage> {
  const segments = await store.segments();
  const oldest = segments.find(({ endMs }) => endMs >= wanted.sinceMs)?.first ?? Infinity;
  const newest = segments.at(-1)?.last ?? 0;
  let before = Math.min(wanted.before ?? Infinity, newest + 1);
  const lookedAtMin = Math.max(oldest, before - LOOKED_AT_MAX, (wanted.after ?? 0) + 1);
  const entries: AuditRow[] = [];
  while (before > lookedAtMin) {
    const first = Math.max(lookedAtMin, before - BLOCK);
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

function isWanted(row: AuditRow, { access, result, text, sinceMs }: WantedEntries): boolean {
  if (access !== undefined && row.access !== access) return false;
  if (result !== undefined && row.result !== result) return false;
  if (Date.parse(row.time) < sinceMs) return false;
  if (text === undefined) return true;
  const { identity, address, operation, target, error, request_id: requestId } = row;
  const said = [identity, address, operation, target, printDetails(row), error, requestId]
    .join("\n")
    .toLowerCase();
  return said.includes(text.trim().toLowerCase());
}
