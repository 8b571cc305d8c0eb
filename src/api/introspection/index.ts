/**
 * SQL over the live state of the cluster, through virtual tables that are read on demand.
 *
 * Statements run in a separate process, which the first query starts. This module only reads, and
 * does not depend on how partitions store their data.
 */

export type {
  Introspection,
  IntrospectionOptions,
  QueryCaller,
  SqlIndexSource,
} from "./introspection.ts";
export { createIntrospection } from "./introspection.ts";
export type { StreamedQueryResponse } from "./queries/query-handle.ts";
export type { QueryFormat } from "./queries/worker-protocol.ts";
export { QueryError } from "./query-error.ts";
