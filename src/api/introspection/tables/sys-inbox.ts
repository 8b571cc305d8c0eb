import type { InboxRow } from "#runtime/partition/index";
import { defineColumns, PARTITION_KEY_COLUMN, table } from "../table.ts";

export const sysInbox = table<InboxRow>({
  name: "sys_inbox",
  description: "One row for each invocation that waits for the invocation that holds its key",
  columns: defineColumns([
    [...PARTITION_KEY_COLUMN, "partitionKey"],
    ["text service_name", "Service of the object", "service"],
    ["text service_key", "Key of the object", "serviceKey"],
    ["text id", "Id of the invocation that waits", "invocationId"],
    ["uint64 sequence_number", "Place in the queue; lower ones come first", "sequence"],
    // This column is always null in Restate too.
    ["timestamp created_at", "Always null"],
    ["text scope", "Scope of the object", "scope"],
  ]),
  pushed: { service: "service_name", serviceKey: "service_key", scope: "scope" },
  yieldsScope: true,
  scan: ({ scanner }, filter) => scanner.inbox(filter),
});
