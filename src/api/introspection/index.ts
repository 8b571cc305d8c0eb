/**
 * SQL over the live state of the cluster: virtual tables, read when they are asked for.
 *
 * Runs statements in a process of its own, which is started by the first query. It changes nothing,
 * and it does not know how partitions store what it reads.
 */

export type {
  Asker,
  Introspection,
  IntrospectionOptions,
  SqlIndexSource,
} from "./introspection.ts";
export { createIntrospection } from "./introspection.ts";
export type { QueryAnswer } from "./queries/query-handle.ts";
export type { QueryFormat } from "./queries/worker-protocol.ts";
export { QueryError } from "./query-error.ts";
