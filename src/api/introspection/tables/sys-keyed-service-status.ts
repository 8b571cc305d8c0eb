import type { LockRow } from "#runtime/partition/index";
import { defineColumns, PARTITION_KEY_COLUMN, table } from "../table.ts";

export const sysKeyedServiceStatus = table<LockRow>({
  name: "sys_keyed_service_status",
  description: "One row for each key that an invocation holds while others wait",
  columns: defineColumns([
    [...PARTITION_KEY_COLUMN, "partitionKey"],
    ["text service_name", "Service of the object", "service"],
    ["text service_key", "Key of the object", "serviceKey"],
    ["text invocation_id", "Invocation that holds it", "invocationId"],
    ["text scope", "Scope of the object", "scope"],
  ]),
  pushed: { service: "service_name", serviceKey: "service_key", scope: "scope" },
  yieldsScope: true,
  scan: ({ scanner }, filter) => scanner.locks(filter),
});
