import type { Command } from "commander";
import { commandGroup } from "../../command.ts";
import {
  promoteReleaseCommand,
  rollBackReleaseCommand,
  setReleaseCommand,
} from "./change-release.ts";
import { moveBackCommand } from "./move-back.ts";
import { describeReleaseCommand, listReleasesCommand } from "./show-releases.ts";
import { waitForReleaseCommand } from "./wait-for-release.ts";

export function releasesCommands(): Command {
  return commandGroup("releases", "deployments that take a share of calls: promote, roll back", [
    listReleasesCommand(),
    describeReleaseCommand(),
    setReleaseCommand(),
    promoteReleaseCommand(),
    rollBackReleaseCommand(),
    waitForReleaseCommand(),
    moveBackCommand(),
  ]).alias("release");
}
