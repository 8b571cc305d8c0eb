import { z } from "zod";
import type { AuditRow } from "#core/api-types/audit";
import { parseDateMs } from "#platform/parse-date";
import { invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { queryIntegerSchema } from "../request-body.ts";
import { createRouteBuilder } from "../route.ts";
import { findAuditEntries } from "./audit-search.ts";

const route = createRouteBuilder<Pick<AdminServices, "auditStore">>();

const about = { method: "GET", access: "read", subject: "audit", tag: "audit" } as const;
const PAGE_MAX = 1_000;
const PAGE_DEFAULT = 100;
/** Lines are buffered until they reach this many characters, and then sent as one chunk. */
const CHUNK_CHARS = 64 * 1024;

const listAudit = route({
  ...about,
  path: "/stet/audit",
  operationId: "list_audit_entries",
  summary: "Look through the audit log, newest entries first",
  query: z.object({
    limit: queryIntegerSchema(1).max(PAGE_MAX).default(PAGE_DEFAULT),
    before: queryIntegerSchema(1).optional().describe("The next_before of the page before"),
    since: z.string().optional().describe("Time of the oldest entry that is wanted, in ISO 8601"),
    result: z.enum(["done", "refused", "failed", "unknown"]).optional(),
    access: z.enum(["change", "read-payloads"]).optional().describe("What the operation needs"),
    text: z
      .string()
      .max(200)
      .optional()
      .describe("Part of a name, target, detail, address or operation"),
  }),
  replies: { 200: "Entries, and next_before unless these are the last" },
  errors: [400, 503],
  records: "nothing",

  async handle({ query: { since, ...query } }, { auditStore }) {
    const wanted = { ...query, sinceMs: timeOf(since) };
    return { status: 200, json: await findAuditEntries(auditStore, wanted) };
  },
});

const readAudit = route({
  ...about,
  path: "/stet/audit/lines",
  operationId: "read_audit_lines",
  summary: "Read entries of the audit log as they are stored, oldest first, one a line",
  query: z.object({
    after: queryIntegerSchema(0).optional().describe("Number of the entry before the first one"),
    since: z.string().optional().describe("Time of the first entry, in ISO 8601"),
    limit: queryIntegerSchema(1).optional().describe("Entries at most"),
  }),
  replies: { 200: "Lines of JSON; each contains the hash of the one before" },
  errors: [400, 503],
  records: "nothing",

  async handle({ query: { after, since, limit = Infinity } }, { auditStore }) {
    const sinceMs = timeOf(since);
    const segments = await auditStore.segments();
    const first = segments.find(({ endMs }) => endMs >= sinceMs)?.first ?? 1;
    const lines = auditStore.lines(Math.max(after ?? 0, sinceMs === 0 ? 0 : first - 1));
    const isWanted = (line: string) => sinceMs === 0 || startOf(line) >= sinceMs;
    const chunks = gather(lines, { isWanted, limit });
    return { status: 200, stream: { contentType: "application/x-ndjson", chunks } };
  },
});

const auditHead = route({
  ...about,
  path: "/stet/audit/head",
  operationId: "get_audit_head",
  summary: "See where the audit log begins and ends, with the hashes of both places",
  replies: { 200: "Number and hash of the last removed entry and of the newest one" },
  errors: [503],
  records: "nothing",

  async handle(_request, { auditStore }) {
    const segments = await auditStore.segments();
    const [oldest, newest] = [segments[0], segments.at(-1)];
    const start = oldest && { number: oldest.first - 1, hash: oldest.previous };
    const end = newest && { number: newest.last, hash: newest.hash };
    return { status: 200, json: { start: start ?? null, end: end ?? null } };
  },
});

export const auditRoutes = [listAudit, readAudit, auditHead];

/**
 * Parses the `since` parameter to epoch milliseconds, or returns 0 if it is absent.
 * @throws AdminError if `since` is not a valid time
 */
function timeOf(since: string | undefined): number {
  if (since === undefined) return 0;
  const timeMs = parseDateMs(since);
  if (Number.isNaN(timeMs)) throw invalidField("since", "it is no time, such as 2026-01-31T12:00Z");
  return timeMs;
}

function startOf(line: string): number {
  return Date.parse((JSON.parse(line) as AuditRow).time);
}

async function* gather(
  lines: AsyncIterable<string>,
  { isWanted, limit }: { isWanted(line: string): boolean; readonly limit: number },
): AsyncGenerator<Uint8Array> {
  let text = "";
  let count = 0;
  for await (const line of lines) {
    if (!isWanted(line)) continue;
    text += `${line}\n`;
    if (++count === limit) break;
    if (text.length < CHUNK_CHARS) continue;
    yield Buffer.from(text);
    text = "";
  }
  if (text !== "") yield Buffer.from(text);
}
