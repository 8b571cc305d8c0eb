import type { Command } from "commander";
import { commandGroup } from "../../command.ts";
import { deadLettersCommands } from "./dead-letters.ts";
import { destinationsCommands } from "./destinations.ts";
import { eventRulesCommands } from "./event-rules.ts";

export function eventsCommands(): Command {
  return commandGroup("events", "webhooks and Kafka messages for other systems", [
    destinationsCommands(),
    eventRulesCommands(),
    deadLettersCommands(),
  ]);
}
