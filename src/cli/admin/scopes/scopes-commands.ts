import type { Command } from "commander";
import { commandGroup } from "../../command.ts";
import { eraseScopeCommand } from "./erase-scope.ts";
import { exportScopeCommand } from "./export-scope.ts";

export function scopesCommands(): Command {
  return commandGroup("scopes", "all data of a scope, such as a tenant's: export and erase it", [
    exportScopeCommand(),
    eraseScopeCommand(),
  ]);
}
