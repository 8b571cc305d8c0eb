import type { SchemaSnapshot, ServiceRevision } from "#runtime/schema/index";
import { serviceNotFound } from "./admin-error.ts";

/**
 * The latest revision of a service.
 *
 * @throws AdminError if there is no such service
 */
export function findService(schema: SchemaSnapshot, name = ""): ServiceRevision {
  const latest = schema.latestRevision(name);
  if (latest === undefined) throw serviceNotFound(name);
  return latest;
}
