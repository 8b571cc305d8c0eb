import { ALL_ROUTES } from "#api/admin/index";
import type { Operation } from "#base/operation";
import { SERVICES, STREAMS } from "#base/service-table";
import { INGRESS_OPERATIONS, STREAM_OPERATIONS } from "#security/permissions/ingress-operations";
import { JOIN_OPERATION, NODE_PAGES } from "#security/permissions/node-pages";

/** Every operation of every port. */
export const OPERATIONS: readonly Operation[] = [
  ...Object.values(INGRESS_OPERATIONS),
  ...Object.values(STREAM_OPERATIONS),
  ...ALL_ROUTES.map(({ operation }) => operation),
  ...Object.values(NODE_PAGES),
  JOIN_OPERATION,
  ...SERVICES.values(),
  ...Object.values(STREAMS),
];
