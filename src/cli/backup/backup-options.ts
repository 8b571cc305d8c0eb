/** Options shared by the commands that read backups. */
import type { Command } from "commander";
import { operatorCommand } from "../command.ts";

export interface BackupSourceOptions {
  readonly from?: string;
  readonly configFile?: string;
}

export interface RestorePointOptions extends BackupSourceOptions {
  readonly at?: string;
}

/** Creates a command that reads backups. It needs no cluster if its options give their location. */
export function commandWithBackupSource(name: string, description: string): Command {
  return operatorCommand(name, description)
    .option("--from <place>", "where the backups are: an s3://, gs:// or az:// URL, or a folder")
    .option(
      "-c, --config-file <path>",
      "configuration with backup.destination, credentials and keys (also STET_CONFIG)",
    );
}

/**
 * Creates a command that reads backups, and selects a backup by name or a point in time with
 * `--at`.
 */
export function commandWithRestorePoint(name: string, description: string): Command {
  return commandWithBackupSource(name, description)
    .argument("[name]", "of a backup; without it and --at, the newest moment that can be restored")
    .option("--at <time>", 'such as "today 14:05", "10 minutes ago", 2026-01-31T14:05:00Z');
}
