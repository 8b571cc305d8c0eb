import type { AuditPage } from "#core/api-types/audit";
import { request } from "./client.ts";

/** A filter for audit entries. An empty string matches everything. */
export interface AuditQuery {
  readonly text: string;
  readonly result: string;
  /** `change`, `read-payloads`, or `all`. */
  readonly access: string;
  /** The time of the oldest entry to include. */
  readonly since: string;
}

/**
 * Fetches a page of the audit log.
 * @param before only entries with a lower number are returned
 */
export function listAudit(
  { text, result, access, since }: AuditQuery,
  { before, signal }: { readonly before?: number; readonly signal?: AbortSignal } = {},
): Promise<AuditPage> {
  const query = {
    text: text || undefined,
    result: result || undefined,
    access: access === "all" ? undefined : access,
    since: since || undefined,
    before: before === undefined ? undefined : String(before),
  };
  return request(["stet", "audit"], { query, ...(signal ? { signal } : {}) });
}
