import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import type { Command } from "commander";
import { formatSize } from "#base/format-size";
import type { RestoredBackup, RestoredDataCounts } from "#core/api-types/backups";
import { type CommandRun, withAction } from "../command.ts";
import { OperatorError } from "../operator/operator-error.ts";
import { commandWithRestorePoint, type RestorePointOptions } from "./backup-options.ts";
import { describeRestoredBackup, describeRestoredContents } from "./describe-backups.ts";
import { currentTimeAndZone } from "./point-in-time.ts";
import { createProgressPrinter } from "./progress.ts";
import { runRestoredNode } from "./restored-node.ts";
import { restoredNodeOverrides } from "./restored-settings.ts";

const REMARKS = `
Reads everything that a restore would read, and compares the checksums; it writes nothing there.
If the backup is encrypted, it opens its keys with the master key of the configuration.
The node of --start runs nothing, listens on free ports of 127.0.0.1, and keeps its data below
TMPDIR until the command ends. Exit code 1 if the backup cannot be restored, or if you
name neither a backup nor a moment and the newest backup is damaged.`;

const REPAIR = 'If the cluster still works, run "stet backup create --full".';

export function verifyBackupCommand(): Command {
  const command = commandWithRestorePoint("verify", "read a backup completely, and check it")
    .option("--start", "also restore it into a temporary node, and count what it holds")
    .addHelpText("after", REMARKS);
  return withAction<RestorePointOptions & { readonly start?: true }>(command, async (run) => {
    const { checkBackupMasterKey, verifyRestorePoint, withRestorePoint } = await import(
      "./backup-source.ts"
    );
    const show = createProgressPrinter(run);
    const { origin, read, untriedMasterKey, damage, isNewerDamaged } = await withRestorePoint(
      run,
      async (chosen, point) => {
        run.show(`Verifying ${describeRestoredBackup(chosen, currentTimeAndZone())}`);
        const untriedMasterKey = await checkBackupMasterKey(run, point);
        const reading = verifyRestorePoint(point, ({ bytes, totalBytes }) =>
          show(`Reading: ${formatSize(bytes)} of ${formatSize(totalBytes)}`),
        );
        const baseMs = point.manifest.cut.timeMs;
        return {
          origin: chosen,
          untriedMasterKey,
          read: await reading.finally(() => show("")),
          damage: point.damage.length === 0 ? undefined : point.damage.map(({ text }) => text),
          isNewerDamaged: point.damage.some(({ timeMs = 0 }) => timeMs > baseMs),
        };
      },
    );
    const { bytes, parts, rows, records } = read;
    run.show(`Read ${formatSize(bytes)}: ${parts} parts, ${rows} rows, ${records} log records`);
    const contents = run.options.start ? await startAndCount(run, origin) : undefined;
    const restorable = damage
      ? `This backup can be restored, but other files there are damaged. ${REPAIR}`
      : "The backup is intact.";
    const verdict =
      untriedMasterKey === undefined
        ? restorable
        : `The checksums are right. A restore needs the master key ${untriedMasterKey}, which ` +
          "was not tried: give --config-file with encryption.master-key-file.";
    run.report({ ...origin, ...read, contents, untriedMasterKey, damage }, () =>
      [...(contents ? [`\n${describeRestoredContents(contents)}\n`] : []), verdict].join("\n"),
    );
    const [name = "latest"] = run.parameters;
    return isNewerDamaged && name === "latest" && run.options.at === undefined ? 1 : 0;
  });
}

async function startAndCount(
  run: CommandRun<RestorePointOptions>,
  origin: RestoredBackup,
): Promise<RestoredDataCounts> {
  const { promise: stopped, resolve: stop } = Promise.withResolvers<void>();
  // Track Ctrl-C, so that a failure that it causes is not reported as a bad backup.
  let isInterrupted = false;
  void run.environment.awaitInterrupt().happened.then(() => {
    isInterrupted = true;
    stop();
  });
  const folder = mkdtempSync(join(tmpdir(), "stet-verify-"));
  // Clean up on exit, which also covers a second Ctrl-C that ends the process immediately.
  process.once("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  const overrides = { "base-dir": folder };
  let counting: Promise<RestoredDataCounts> | undefined;
  const exitCode = await runRestoredNode(run, folder, {
    ...restoredNodeOverrides({ purpose: "count", origin, isPaused: true, overrides }),
    defaults: { "log-filter": "error", "log-format": "compact" },
    stopped,
    onReady: (node) => {
      run.terminal.status("Counting");
      counting = node.countContents();
      void counting.catch(() => undefined).then(() => stop());
    },
  });
  run.terminal.status("");
  if (counting !== undefined && !isInterrupted) return await counting;
  if (exitCode === 0) throw new OperatorError("CANCELLED", "Interrupted", { advice: "" });
  throw new OperatorError("REFUSED", "The temporary node did not start from the backup", {
    advice: "The lines above say why",
  });
}
