/**
 * The admin API: deployments, services, invocations, state, flow-control rules, and queries.
 *
 * Translates between HTTP and the registry, the partitions and introspection. It contacts
 * deployments for discovery and conversions only, through functions that it is given.
 */

export type { Admin } from "./admin.ts";
export { createAdmin } from "./admin.ts";
export type { AskService, QueryReply, QueryRunner } from "./admin-services.ts";
export type { Peers } from "./bulk/operation-directory.ts";
export type { Discover, DiscoverResponse, Post } from "./discovery.ts";
export { ALL_ROUTES } from "./routes/all-routes.ts";
export { createInspectors } from "./views/inspectors.ts";
