import type { Command } from "commander";
import { formatSize } from "#base/format-size";
import type { BackupList, BackupName, BackupStatus, BackupSummary } from "#core/api-types/backups";
import { type CommandRun, operatorCommand, withAction } from "../command.ts";
import { OperatorError } from "../operator/operator-error.ts";
import { formatRoundedDuration } from "../operator/operator-values.ts";
import { callBackupService } from "./call-backup-service.ts";
import { currentTimeAndZone, formatPointInTime } from "./point-in-time.ts";
import { createProgressPrinter } from "./progress.ts";

interface CreateOptions {
  readonly name?: string;
  readonly full?: true;
  readonly wait: boolean;
}

const PAUSE_MS = 250;
/** The default name of a backup is its second. */
const NEXT_NAME_MS = 1_000;
/** Maximum time that status requests may keep failing, for example while leaders change. */
const SILENCE_MS_MAX = 60_000;
/** Error codes of permanent failures, which a retry cannot fix. */
const PERMANENT_ERRORS: ReadonlySet<string> = new Set([
  "BACKUP_NOT_COMPLETED",
  "ROLE_INSUFFICIENT",
]);

const REMARKS = `
It first waits for a backup that is running.
The cluster keeps working meanwhile. Ctrl-C ends the waiting, not the backup.`;

export function createBackupCommand(): Command {
  const command = operatorCommand("create", "back up all partitions, as of one moment")
    .option("--name <name>", "name of the backup; by default its time")
    .option("--full", "also write the parts that have not changed since the last backup")
    .option("--no-wait", "end as soon as the backup has begun")
    .addHelpText("after", REMARKS);
  return withAction<CreateOptions>(command, async (run) => {
    const { name } = await beginBackup(run);
    if (!run.options.wait) {
      run.report(
        { name },
        `Backup "${name}" has begun; "stet cluster status" shows how far it is.`,
      );
      return 0;
    }
    const backup = await awaitBackup(run, name);
    const { time, bytes, writtenBytes, durationMs } = backup;
    run.report(
      backup,
      `Backup "${name}" has everything up to ` +
        `${formatPointInTime(time, currentTimeAndZone().zone)}: ` +
        `${formatSize(bytes)}, of which ${formatSize(writtenBytes)} were written, in ` +
        `${formatRoundedDuration(Math.round(durationMs))}.`,
    );
    return 0;
  });
}

/** An automatic backup may be running. It lacks the newest data, so this one follows it. */
async function beginBackup(run: CommandRun<CreateOptions>): Promise<BackupName> {
  const { name, full: isFull, wait } = run.options;
  const create = () => callBackupService<BackupName>(run, "create", { name, isFull });
  try {
    return await create();
  } catch (error) {
    if (!wait || (error as OperatorError).code !== "BACKUP_CONFLICT") throw error;
  }
  const { running } = await run.cluster.call<BackupStatus>("backups.status");
  if (running) await awaitBackup(run, running.name);
  await run.environment.pause(NEXT_NAME_MS);
  return await create();
}

async function awaitBackup(run: CommandRun, name: string): Promise<BackupSummary> {
  const { environment } = run;
  const show = createProgressPrinter(run);
  let respondedAtMs = environment.monotonicMs();
  try {
    for (;;) {
      await environment.pause(PAUSE_MS);
      try {
        const found = await pollBackup(run, name);
        if (typeof found !== "string") return found;
        respondedAtMs = environment.monotonicMs();
        show(found);
      } catch (error) {
        const isOver = environment.monotonicMs() - respondedAtMs > SILENCE_MS_MAX;
        if (isOver || PERMANENT_ERRORS.has((error as OperatorError).code)) throw error;
      }
    }
  } finally {
    show("");
  }
}

/** Returns the backup if it is complete, or a progress text while it runs. */
async function pollBackup({ cluster }: CommandRun, name: string): Promise<BackupSummary | string> {
  const { running, last, failure } = await cluster.call<BackupStatus>("backups.status");
  if (running?.name === name) {
    const { partitionsDone, partitionCount, bytes } = running;
    return `Backing up: ${partitionsDone} of ${partitionCount} partitions, ${formatSize(bytes)}`;
  }
  if (last?.name === name) return last;
  if (failure?.name === name) {
    throw new OperatorError(
      "BACKUP_NOT_COMPLETED",
      `Backup "${name}" has failed: ${failure.reason}`,
    );
  }
  // Look for the backup in the full list, since the status shows only the latest, and a newer
  // backup may have finished meanwhile.
  const { backups } = await cluster.call<BackupList>("backups.list");
  const found = backups.find((backup) => backup.name === name);
  if (found !== undefined) return found;
  throw new OperatorError("BACKUP_NOT_FOUND", `Backup "${name}" neither runs nor is complete`, {
    advice: 'See "stet cluster status", and create another one',
  });
}
