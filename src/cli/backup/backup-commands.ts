import type { Command } from "commander";
import type { BackupList } from "../../backups/api-types.ts";
import { commandGroup, operatorCommand, runs, withConfirmation } from "../command.ts";
import { notFound } from "../operator/operator-error.ts";
import { askBackups } from "./ask-backups.ts";
import { readingCommand, type SourceOptions } from "./backup-options.ts";
import { createCommand } from "./create-backup.ts";
import { describeList } from "./describe-backups.ts";
import { readPresent } from "./moments.ts";
import { restoreCommand } from "./restore-backup.ts";
import { verifyCommand } from "./verify-backup.ts";

export function backupCommands(): Command {
  return commandGroup("backup", "consistent backups, and restores to any moment", [
    createCommand(),
    listCommand(),
    verifyCommand(),
    restoreCommand(),
    deleteCommand(),
  ]).alias("backups");
}

function listCommand(): Command {
  const command = readingCommand(
    "list",
    "show the backups, and the moments that can be restored",
  ).alias("ls");
  return runs<SourceOptions>(command, async (run) => {
    const { askCluster, findPlace, listBackups, withStore } = await import("./backup-source.ts");
    const place = await findPlace(run);
    const clusters =
      place === undefined
        ? [await askCluster<BackupList>(run, "list")]
        : await withStore(run, place, listBackups);
    const texts = clusters.map((list) => describeList(list, readPresent()));
    run.report({ clusters }, texts.join("\n\n") || `There are no backups at ${place}.`);
  });
}

function deleteCommand(): Command {
  const command = withConfirmation(operatorCommand("delete", "delete a backup of this cluster"))
    .alias("rm")
    .argument("<name>", 'as "stet backup list" shows it')
    .option("--dry-run", "only show what would be deleted");
  return runs(command, async (run) => {
    const [name] = run.parameters;
    const list = await askBackups<BackupList>(run, "list");
    if (!list.backups.some((backup) => backup.name === name)) {
      const advice = '"stet backup list" shows the names';
      throw notFound(
        `There is no backup "${name}" at ${list.location}`,
        advice,
        "BACKUP_NOT_FOUND",
      );
    }
    const others = list.backups.length - 1;
    const text =
      `Delete backup "${name}" at ${list.location}. ` +
      (others === 0 ? "It is the only one." : `Other backups there: ${others}.`);
    if (!(await run.agreeTo({ name }, () => text, "This cannot be undone."))) return 0;
    run.report(await askBackups(run, "delete", { name }), `Deleted backup "${name}".`);
    return 0;
  });
}
