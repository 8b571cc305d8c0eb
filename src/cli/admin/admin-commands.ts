import type { Command } from "commander";
import { importCommand } from "../import/import-command.ts";
import { accessCommands } from "./access.ts";
import { auditCommands } from "./audit/audit-commands.ts";
import { callCommand } from "./calls/call-command.ts";
import { rejectCommand, resolveCommand } from "./calls/complete-commands.ts";
import { causesCommands } from "./causes.ts";
import { changeFeedCommands } from "./change-feed.ts";
import { deploymentsCommands } from "./deployments/deployments-commands.ts";
import { eventsCommands } from "./events/events-commands.ts";
import { invocationsCommands } from "./invocations/invocations-commands.ts";
import { tailCommand } from "./invocations/tail-command.ts";
import { kafkaClusterCommands } from "./kafka-clusters.ts";
import { linksCommands } from "./links.ts";
import { loginCommand, logoutCommand } from "./login.ts";
import { releasesCommands } from "./releases/releases-commands.ts";
import { replayCommand } from "./replay-command.ts";
import { rulesCommands } from "./rules/rules-commands.ts";
import { schedulesCommands } from "./schedules/schedules-commands.ts";
import { scopesCommands } from "./scopes/scopes-commands.ts";
import { searchCommand } from "./search.ts";
import { servicesCommands } from "./services/services-commands.ts";
import { sqlCommand } from "./sql-command.ts";
import { stateCommands } from "./state/state-commands.ts";
import { streamsCommands } from "./streams/streams-commands.ts";
import { subscriptionsCommands } from "./subscriptions.ts";
import { viewsCommands } from "./views.ts";
import { vqueuesCommands } from "./vqueues.ts";
import { openapiCommand, whoamiCommand } from "./whoami.ts";

/**
 * The commands for people who run services on Stet, by name: those of Restate's CLI, and Stet's
 * additions.
 */
export const ADMIN_COMMANDS: Readonly<Record<string, () => Command>> = {
  services: servicesCommands,
  deployments: deploymentsCommands,
  releases: releasesCommands,
  call: callCommand,
  resolve: resolveCommand,
  reject: rejectCommand,
  links: linksCommands,
  invocations: invocationsCommands,
  causes: causesCommands,
  state: stateCommands,
  streams: streamsCommands,
  scopes: scopesCommands,
  schedules: schedulesCommands,
  events: eventsCommands,
  sql: sqlCommand,
  search: searchCommand,
  views: viewsCommands,
  tail: tailCommand,
  rules: rulesCommands,
  vqueues: vqueuesCommands,
  "kafka-clusters": kafkaClusterCommands,
  subscriptions: subscriptionsCommands,
  "change-feed": changeFeedCommands,
  access: accessCommands,
  login: loginCommand,
  logout: logoutCommand,
  audit: auditCommands,
  replay: replayCommand,
  import: importCommand,
  whoami: whoamiCommand,
  openapi: openapiCommand,
};
