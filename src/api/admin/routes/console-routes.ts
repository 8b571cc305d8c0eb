import type { Route } from "../route.ts";
import { callHandlerRoute } from "./call-handler.ts";
import { completeWaitRoute } from "./complete-wait.ts";
import { rerunInvocationRoute } from "./rerun-invocation.ts";
import { serviceSettingsRoute } from "./services.ts";
import { viewInvocationRoute } from "./view-invocation.ts";
import { journalRoutes } from "./view-journal.ts";
import { objectRoutes } from "./view-objects.ts";
import { invocationPayloadsRoute, invocationResultRoute } from "./view-result.ts";
import { stateHistoryRoute } from "./view-state-history.ts";
import { timingRoutes } from "./view-timing.ts";
import { watchInvocationsRoute } from "./watch-changes.ts";

/** Routes with which the console and the CLI read or change one invocation, object or service. */
export const consoleRoutes: readonly Route[] = [
  viewInvocationRoute,
  invocationResultRoute,
  invocationPayloadsRoute,
  ...journalRoutes,
  ...timingRoutes,
  stateHistoryRoute,
  ...objectRoutes,
  serviceSettingsRoute,
  watchInvocationsRoute,
  callHandlerRoute,
  completeWaitRoute,
  rerunInvocationRoute,
];
