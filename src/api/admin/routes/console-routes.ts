import type { Route } from "../route.ts";
import { callHandlerRoute } from "./call-handler.ts";
import { completeWaitRoute } from "./complete-wait.ts";
import { rerunInvocation } from "./rerun-invocation.ts";
import { viewSettings } from "./services.ts";
import { viewInvocation } from "./view-invocation.ts";
import { journalRoutes } from "./view-journal.ts";
import { objectRoutes } from "./view-objects.ts";
import { viewPayloads, viewResult } from "./view-result.ts";
import { viewStateHistory } from "./view-state-history.ts";
import { timingRoutes } from "./view-timing.ts";
import { watchChanges } from "./watch-changes.ts";

/** Routes with which the console and the CLI read or change one invocation, object or service. */
export const consoleRoutes: readonly Route[] = [
  viewInvocation,
  viewResult,
  viewPayloads,
  ...journalRoutes,
  ...timingRoutes,
  viewStateHistory,
  ...objectRoutes,
  viewSettings,
  watchChanges,
  callHandlerRoute,
  completeWaitRoute,
  rerunInvocation,
];
