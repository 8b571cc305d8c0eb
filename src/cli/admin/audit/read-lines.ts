import { OperatorError } from "../../operator/operator-error.ts";
import type { AdminClient } from "../admin-client.ts";

/** Entries per request, which is about 5 MB. */
const PAGE_LINES = 10_000;

export interface AuditLineRange {
  /** Only entries after this entry number are read. */
  readonly after?: number | undefined;
  /** Only entries from this ISO 8601 time on are read. */
  readonly since?: string | undefined;
}

/**
 * Reads the audit log in pages, oldest entry first. The lines are exactly as the node stores them.
 */
export async function* readAuditLines(
  client: AdminClient,
  { after, since }: AuditLineRange,
): AsyncGenerator<readonly string[]> {
  let last = after;
  for (;;) {
    const query = { after: last, since, limit: PAGE_LINES };
    const page = await client.fetch("/stet/audit/lines", { query, onPiece: () => undefined });
    const lines = page.toString().split("\n");
    if (lines.pop() !== "") {
      const text = `The answer of ${client.shownUrl} ends within a line of the audit log`;
      const advice = "Check the address, and any proxy before it. Then repeat the command";
      throw new OperatorError("REFUSED", text, { advice });
    }
    if (lines.length > 0) yield lines;
    if (lines.length < PAGE_LINES) return;
    last = entryNumberOf(lines.at(-1) ?? "");
  }
}

export function entryNumberOf(line: string): number {
  return (JSON.parse(line) as { readonly number: number }).number;
}
