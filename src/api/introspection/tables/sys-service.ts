import type { ServiceRevision } from "#runtime/schema/index";
import { SQL_SERVICE_TYPE_NAMES } from "../invocation-columns.ts";
import { defineColumns, table } from "../table.ts";

export const sysService = table<ServiceRevision>({
  name: "sys_service",
  description: "The newest revision of each service",
  columns: defineColumns([
    ["text name", "Name of the service", ({ service }) => service.name],
    ["uint64 revision", "Number of the revision", ({ service }) => service.revision],
    [
      "boolean public",
      "Whether clients may call it",
      ({ service }) => service.options.public !== false,
    ],
    [
      "text ty",
      "service, virtual_object or workflow",
      ({ service }) => SQL_SERVICE_TYPE_NAMES[service.type],
    ],
    ["text deployment_id", "Deployment that serves it", ({ deployment }) => deployment.id],
  ]),
  pushed: {},
  scan: ({ schema }) => [schema().latestRevisions()],
});
