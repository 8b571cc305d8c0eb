import type { PromiseRow } from "#runtime/partition/index";
import { formatFailureWithCodeName } from "../failure-text.ts";
import { tryDecodeUtf8 } from "../results/utf8-text.ts";
import { defineColumns, PARTITION_KEY_COLUMN, table } from "../table.ts";

export const sysPromise = table<PromiseRow>({
  name: "sys_promise",
  description: "One row for each durable promise of a workflow",
  columns: defineColumns([
    [...PARTITION_KEY_COLUMN, "partitionKey"],
    ["text scope", "Scope of the workflow", "scope"],
    ["text service_name", "Service of the workflow", "service"],
    ["text service_key", "Key of the workflow", "serviceKey"],
    ["text key", "Name of the promise", "key"],
    ["boolean completed", "Whether it has a result", (row) => row.result !== undefined],
    ["bytes completion_success_value", "The result", successValue],
    [
      "text completion_success_value_utf8",
      "The result as text, null if it is none",
      (row) => tryDecodeUtf8(successValue(row)),
    ],
    [
      "text completion_failure",
      "The error with which it was rejected",
      ({ result }) =>
        result?.kind === "failure" ? formatFailureWithCodeName(result.failure) : undefined,
    ],
  ]),
  pushed: { service: "service_name", serviceKey: "service_key", scope: "scope" },
  payloads: ["completion_success_value", "completion_success_value_utf8"],
  scan: ({ scanner }, filter) => scanner.promises(filter),
});

function successValue({ result }: PromiseRow): Uint8Array | undefined {
  return result?.kind === "success" ? result.value : undefined;
}
