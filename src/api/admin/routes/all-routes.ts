import type { Route } from "../route.ts";
import { accessRoutes } from "./access.ts";
import { auditRoutes } from "./audit.ts";
import { authorityRenewalRoutes } from "./authority-renewal.ts";
import { batchOperations } from "./batch-operations.ts";
import { boardRoutes } from "./board.ts";
import { certificateRoutes } from "./certificates.ts";
import { changeFeedRoutes } from "./change-feed.ts";
import { changeInvocation } from "./change-invocation.ts";
import { clusterRoutes } from "./cluster.ts";
import { consoleRoutes } from "./console-routes.ts";
import { contractRoutes } from "./contracts.ts";
import { deadLetterRoutes } from "./dead-letters.ts";
import { getDeploymentRights } from "./deployment-rights.ts";
import {
  bulkDeleteDeployments,
  deleteDeployment,
  getDeployment,
  listDeploymentDependents,
  listDeployments,
} from "./deployments.ts";
import { eventRoutes } from "./events.ts";
import { viewExpiry } from "./expiry.ts";
import { findObjects } from "./find-objects.ts";
import { importRoutes } from "./import.ts";
import { invocationListRoutes } from "./invocation-lists.ts";
import { kafkaClusterRoutes } from "./kafka-clusters.ts";
import { viewLimitUsage } from "./limit-usage.ts";
import { modifyState } from "./modify-state.ts";
import { moveBackRoute } from "./move-back.ts";
import { operationRoutes } from "./operations.ts";
import { sqlQueryRoute } from "./query.ts";
import { registerDeployment } from "./register-deployment.ts";
import { releaseRoutes } from "./releases.ts";
import { replayCheckRoute } from "./replay.ts";
import { ruleRoutes } from "./rules.ts";
import { scheduleRoutes } from "./schedules.ts";
import { serdeRoutes } from "./serdes.ts";
import { health, openApi, version } from "./server.ts";
import {
  getHandler,
  getService,
  getServiceOpenApi,
  listHandlers,
  listServices,
  modifyService,
} from "./services.ts";
import { signInRoutes } from "./sign-in.ts";
import { signedTokenRoutes } from "./signed-tokens.ts";
import { subscriptionRoutes } from "./subscriptions.ts";
import { putDeployment, updateDeployment } from "./update-deployment.ts";
import { streamViewRoutes } from "./view-streams.ts";

export const ALL_ROUTES: readonly Route[] = [
  health,
  version,
  ...clusterRoutes,
  openApi,
  listDeployments,
  getDeploymentRights,
  listDeploymentDependents,
  registerDeployment,
  // Must precede the routes that would mistake "bulk-delete" for a deployment id.
  bulkDeleteDeployments,
  getDeployment,
  updateDeployment,
  putDeployment,
  deleteDeployment,
  ...releaseRoutes,
  ...importRoutes,
  moveBackRoute,
  replayCheckRoute,
  listServices,
  getService,
  modifyService,
  viewExpiry,
  modifyState,
  getServiceOpenApi,
  ...serdeRoutes,
  listHandlers,
  getHandler,
  ...changeInvocation,
  ...batchOperations,
  ...ruleRoutes,
  viewLimitUsage,
  ...scheduleRoutes,
  ...subscriptionRoutes,
  ...eventRoutes,
  ...deadLetterRoutes,
  ...operationRoutes,
  ...invocationListRoutes,
  ...consoleRoutes,
  ...streamViewRoutes,
  findObjects,
  ...boardRoutes,
  ...kafkaClusterRoutes,
  ...changeFeedRoutes,
  ...contractRoutes,
  ...accessRoutes,
  ...signedTokenRoutes,
  ...certificateRoutes,
  ...authorityRenewalRoutes,
  ...auditRoutes,
  ...signInRoutes,
  sqlQueryRoute,
];
