import type { Command } from "commander";
import { commandGroup } from "../../command.ts";
import { handlerTimingCommand } from "../invocations/timing.ts";
import { describeServiceCommand, listServicesCommand } from "./list-services.ts";
import { serviceConfigCommands } from "./service-config.ts";
import { serviceExpiryCommand } from "./service-expiry.ts";
import { serviceStatusCommand } from "./service-status.ts";

export function servicesCommands(): Command {
  return commandGroup("services", "registered services: show them, their load and their settings", [
    listServicesCommand(),
    describeServiceCommand(),
    serviceStatusCommand(),
    handlerTimingCommand(),
    serviceExpiryCommand(),
    serviceConfigCommands(),
  ]).alias("svc");
}
