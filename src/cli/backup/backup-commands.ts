import type { Command } from "commander";
import type { BackupList, BackupStatus } from "#core/api-types/backups";
import { commandGroup, operatorCommand, withAction, withYesFlagInHelp } from "../command.ts";
import { notFound } from "../operator/operator-error.ts";
import { type BackupSourceOptions, commandWithBackupSource } from "./backup-options.ts";
import { callBackupService } from "./call-backup-service.ts";
import { createBackupCommand } from "./create-backup.ts";
import { describeBackupList, describeBackupStatus } from "./describe-backups.ts";
import { currentTimeAndZone } from "./point-in-time.ts";
import { restoreCommand } from "./restore-backup.ts";
import { verifyBackupCommand } from "./verify-backup.ts";

export function backupCommands(): Command {
  return commandGroup("backup", "consistent backups, and restores to any moment", [
    createBackupCommand(),
    listCommand(),
    verifyBackupCommand(),
    restoreCommand(),
    deleteCommand(),
    takeOverCommand(),
  ]).alias("backups");
}

function listCommand(): Command {
  const command = commandWithBackupSource(
    "list",
    "show the backups, and the moments that can be restored",
  ).alias("ls");
  return withAction<BackupSourceOptions>(command, async (run) => {
    const { queryClusterBackups, findBackupLocation, listBackups, withBackupStore } = await import(
      "./backup-source.ts"
    );
    const location = await findBackupLocation(run);
    const clusters =
      location === undefined
        ? foldersOf(await queryClusterBackups<BackupList>(run, "list"))
        : await withBackupStore(run, location, listBackups);
    const texts = clusters.map((list) => describeBackupList(list, currentTimeAndZone()));
    run.report({ clusters }, texts.join("\n\n") || `There are no backups at ${location}.`);
  });
}

function deleteCommand(): Command {
  const command = withYesFlagInHelp(operatorCommand("delete", "delete a backup of this cluster"))
    .alias("rm")
    .argument("<name>", 'as "stet backup list" shows it')
    .option("--dry-run", "only show what would be deleted");
  return withAction(command, async (run) => {
    const [name] = run.parameters;
    const own = await callBackupService<BackupList>(run, "list");
    const list = foldersOf(own).findLast(({ backups }) => backups.some((it) => it.name === name));
    if (list === undefined) {
      const advice = '"stet backup list" shows the names';
      throw notFound(`There is no backup "${name}" at ${own.location}`, advice, "BACKUP_NOT_FOUND");
    }
    const others = list.backups.length - 1;
    const text =
      `Delete backup "${name}" at ${list.location}. ` +
      (others === 0 ? "It is the only one." : `Other backups there: ${others}.`) +
      (list.damage ? ' Some files there are damaged: see "stet backup list" first.' : "");
    if (!(await run.agreeTo({ name }, () => text, "This cannot be undone."))) return 0;
    run.report(await callBackupService(run, "delete", { name }), `Deleted backup "${name}".`);
    return 0;
  });
}

const TAKE_OVER_HELP = `
A cluster that starts from copied or older disks finds that another copy has written to its folder,
and makes no backups. Without an argument, this command lets it write there again: the other copy
stops, and the archive continues from a new backup. Never run it on a staging copy.

With a fingerprint, a restored cluster inherits the folder of the cluster that it replaces. It does
that by itself if that cluster had stopped when this one was resumed.

From then on, the backups in the folder have the keys and tokens of this cluster, and its retention
removes them.`;

function takeOverCommand(): Command {
  const command = withYesFlagInHelp(
    operatorCommand("take-over", "let this cluster write to a folder that another one has used"),
  )
    .argument("[fingerprint]", 'name of the folder, as "stet backup list --from" shows it')
    .addHelpText("after", TAKE_OVER_HELP);
  return withAction(command, async (run) => {
    const [fingerprint] = run.parameters;
    await run.confirm(
      "The cluster that has written these backups can no longer do so. They get the keys and " +
        "tokens of this cluster, whose retention removes them.",
    );
    const status = await callBackupService<BackupStatus>(run, "takeOver", { fingerprint });
    run.report(status, () => describeBackupStatus(status, currentTimeAndZone()));
  });
}

/** Returns a cluster's inherited backup folders, followed by its own folder. */
function foldersOf({ inherited = [], ...own }: BackupList): BackupList[] {
  return [...inherited, own];
}
