import type { StateRow } from "#runtime/partition/index";
import { tryDecodeUtf8 } from "../results/utf8-text.ts";
import { defineColumns, PARTITION_KEY_COLUMN, table } from "../table.ts";

export const stateTable = table<StateRow>({
  name: "state",
  description: "One row for each key of the state of objects and workflows",
  columns: defineColumns([
    [...PARTITION_KEY_COLUMN, "partitionKey"],
    ["text scope", "Scope of the object or workflow", "scope"],
    ["text service_name", "Service that has the state", "service"],
    ["text service_key", "Key of the object or workflow", "serviceKey"],
    ["text key", "Name of the value", "key"],
    ["uint64 key_length", "Bytes of the name", (row) => Buffer.byteLength(row.key)],
    ["text value_utf8", "The value as text, null if it is none", (row) => tryDecodeUtf8(row.value)],
    ["bytes value", "The value", "value"],
    ["uint64 value_length", "Bytes of the value", (row) => row.value.length],
  ]),
  pushed: { service: "service_name", serviceKey: "service_key", scope: "scope" },
  payloads: ["key", "value_utf8", "value"],
  scan: ({ scanner }, filter) => scanner.state(filter),
});
