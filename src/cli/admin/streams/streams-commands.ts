import type { Command } from "commander";
import { commandGroup } from "../../command.ts";
import { shareStreamCommand } from "./share-stream.ts";
import { tailStreamCommand } from "./tail-stream.ts";
import { deleteStreamCommand, describeStreamCommand, listStreamsCommand } from "./view-streams.ts";

export function streamsCommands(): Command {
  return commandGroup("streams", "messages from handlers to browsers", [
    listStreamsCommand(),
    describeStreamCommand(),
    tailStreamCommand(),
    shareStreamCommand(),
    deleteStreamCommand(),
  ]);
}
