import type { AuditRow } from "#core/api-types/audit";
import { defineColumns, table } from "../table.ts";

export const sysAudit = table<AuditRow>({
  name: "sys_audit",
  description: "Who has changed what, has seen payloads, or was refused; only for admins",
  columns: defineColumns([
    ["uint64 number", "Number of the entry, without gaps", "number"],
    ["timestamp time", "When the request began", ({ time }) => Date.parse(time)],
    ["text identity", "Who asked: the name of a token, for example", "identity"],
    ["text proof", "How they proved it: token, socket, or open if nothing was asked", "proof"],
    ["text roles", "Their roles", "roles"],
    [
      "text address",
      "IP address; null for the socket in the data directory, and for a restore",
      "address",
    ],
    ["text port", "Port that was asked: admin, ingress or node", "port"],
    ["text operation", "What they asked for, such as cancel_invocation", "operation"],
    ["text access", "change, read-payloads or read", "access"],
    ["text target", "What it was about, such as an invocation id", "target"],
    ["text result", "done, refused, failed, or unknown if the node ended before", "result"],
    ["text error", "Code of the error", "error"],
    ["uint64 count", "Equal requests that share the entry", ({ count }) => count ?? 1],
    ["text request_id", "As x-request-id of the request and its answer", "request_id"],
    ["uint32 node", "Id of the node that was asked", "node"],
    ["text previous", "Hash of the entry before", "previous"],
    ["text hash", "Hash of this entry, which covers the one before", "hash"],
    [
      "text details",
      "JSON with more facts, such as the roles of a new token",
      ({ details }) => details && JSON.stringify(details),
    ],
    ["boolean dry_run", "The request only asked what would happen", (row) => row.dry_run === true],
  ]),
  pushed: {},
  isAudit: true,
  async *scan({ scanner }) {
    for await (const lines of scanner.audit()) {
      yield lines.map((line) => JSON.parse(line) as AuditRow);
    }
  },
});
