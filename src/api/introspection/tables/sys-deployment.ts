import { revealUri, type StoredDeployment } from "#runtime/schema/index";
import { defineColumns, table } from "../table.ts";

export const sysDeployment = table<StoredDeployment>({
  name: "sys_deployment",
  description: "Registered deployments",
  columns: defineColumns([
    ["text id", "Id of the deployment", "id"],
    ["text ty", "http or lambda", (row) => (row.lambda === undefined ? "http" : "lambda")],
    ["text endpoint", "Address: a URL, or the ARN of a function", "uri"],
    ["timestamp created_at", "When it was registered", "createdAtMs"],
    [
      "uint32 min_service_protocol_version",
      "Oldest protocol version that it speaks",
      "minProtocolVersion",
    ],
    [
      "uint32 max_service_protocol_version",
      "Newest protocol version that it speaks",
      "maxProtocolVersion",
    ],
    ["text-list services", "Names of its services", (row) => row.services.map(({ name }) => name)],
  ]),
  pushed: {},
  scan({ schema, revealsSecrets }) {
    const { deployments } = schema().document;
    if (revealsSecrets !== true) return [deployments];
    return [deployments.map((each) => ({ ...each, uri: revealUri(each) }))];
  },
});
