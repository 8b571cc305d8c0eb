import type { AuditPage } from "#core/api-types/audit";
import { request } from "./client.ts";

/** What entries are wanted; empty texts ask for all. */
export interface AuditQuery {
  readonly text: string;
  readonly result: string;
  /** `change`, `read-payloads`, or `all`. */
  readonly access: string;
  /** Time of the oldest. */
  readonly since: string;
}

/** @param before number behind the newest entry that is wanted */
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
