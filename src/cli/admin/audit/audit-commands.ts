import type { Command } from "commander";
import { commandGroup } from "../../command.ts";
import { auditListCommand } from "./list-entries.ts";
import { auditVerifyCommand } from "./verify-entries.ts";

export function auditCommands(): Command {
  return commandGroup("audit", "who has changed what, or was refused", [
    auditListCommand(),
    auditVerifyCommand(),
  ]);
}
