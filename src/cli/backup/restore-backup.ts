import { existsSync, readdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import type { Command } from "commander";
import type { RestoredBackup } from "#core/api-types/backups";
import type { StetConfiguration } from "#platform/config/index";
import { type CommandRun, withAction, withYesFlagInHelp } from "../command.ts";
import { OperatorError } from "../operator/operator-error.ts";
import { formatReplication, parseCount, parseReplication } from "../operator/operator-values.ts";
import { commandWithRestorePoint, type RestorePointOptions } from "./backup-options.ts";
import { describeRestoredBackup } from "./describe-backups.ts";
import { currentTimeAndZone, formatPointInTime, parsePointInTime } from "./point-in-time.ts";
import { type ReadyRestoredNode, runRestoredNode } from "./restored-node.ts";
import { type NodeConfigOverrides, restoredNodeOverrides } from "./restored-settings.ts";

interface RestoreOptions extends RestorePointOptions {
  readonly paused?: true;
  readonly replace?: true;
  readonly baseDir?: string;
  readonly listen?: string;
  readonly partitions?: string;
  readonly replication?: string;
}

const REMARKS = `
Starts a node with a new cluster on this machine, and runs until Ctrl-C. It only reads the backups,
and never joins another cluster. Without --replace it keeps apart from production, also with a copy
of its configuration: it has a new folder and free ports of 127.0.0.1, and makes no backups.
It also writes no change feed to Kafka or to files, and no dead letters to Kafka.`;

const RUNS_AT_ONCE =
  "Without --paused the new cluster runs immediately: it calls the deployments, and reads and " +
  "writes the other systems, that the backup names.";

const ONE_COPY = ", whatever the old cluster had. To survive the loss of a node: --replication 2";

const REPLACING = [
  "  Protect it     The tokens of the old cluster work here; backups have no certificates. If it",
  '                 issued its own, run "stet access init", and start this node again',
  "  Other nodes    Start them with empty folders, and with a join token or this node's address",
];

export function restoreCommand(): Command {
  const command = withYesFlagInHelp(
    commandWithRestorePoint("restore", "start a new cluster from a backup, as of any moment"),
  )
    .option("--paused", 'run nothing until "stet cluster resume"')
    .option("--replace", "replace a lost cluster: use the configured folder, ports and destination")
    .option(
      "--base-dir <path>",
      "empty folder for the data; by default a new one, ./stet-restore-…",
    )
    .option("--listen <ip:port>", "where the admin API and the console listen")
    .option("--partitions <count>", "number of partitions; by default that of the backup")
    .option("--replication <replicas>", "once more nodes have joined: 2, or {zone: 2, node: 3}")
    .option("--dry-run", "only show the backup, the moment and the folder")
    .addHelpText("after", REMARKS);
  return withAction<RestoreOptions>(command, async (run) => {
    const { paused: isPaused = false, replace, dryRun } = run.options;
    const overrides = overridesOf(run.options);
    const { readConfiguration, checkBackupMasterKey, withRestorePoint } = await import(
      "./backup-source.ts"
    );
    const origin = await withRestorePoint(run, async (chosen, point) => {
      // Check the master key first. The node would notice a wrong key only after reading all data.
      await checkBackupMasterKey(run, point);
      return chosen;
    });
    const purpose = replace ? "replace" : "drill";
    const settings = restoredNodeOverrides({ purpose, origin, isPaused, overrides });
    const { configuration, omitted } = await readConfiguration(run, settings);
    const folder = resolve(configuration.node.baseFolder);
    refuseData(folder, configuration.node);
    const plan = { ...origin, folder, omitted };
    const description = describePlan(run, plan, configuration.node);
    if (dryRun) {
      run.report({ ...plan, dry_run: true }, description);
      return 0;
    }
    run.show(description);
    if (!isPaused) await run.confirm(RUNS_AT_ONCE);
    return await restore(run, plan, { settings, node: configuration.node });
  });
}

interface Plan extends RestoredBackup {
  readonly folder: string;
  /** Configuration keys that the restored node ignores. */
  readonly omitted: readonly string[];
}

function overridesOf({ baseDir, replace, listen, partitions, replication }: RestoreOptions) {
  const now = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
  const count = partitions && parseCount(partitions, { min: 1, name: "number of partitions" });
  return {
    "base-dir": baseDir ?? (replace ? undefined : `stet-restore-${now}`),
    "admin.bind-address": listen,
    "worker.snapshots.restore-partitions": count?.toString(),
    "default-replication": replication && formatReplication(parseReplication(replication)),
  };
}

/**
 * Refuses a folder that has data, since the node would start from that data and restore nothing.
 */
function refuseData(folder: string, { folderName }: StetConfiguration["node"]): void {
  // These entries do not count as data: `lost+found` on a new disk, and the `.access` folder from
  // "stet access init".
  const harmless = ["lost+found", `${folderName}.access`];
  const names = existsSync(folder) ? readdirSync(folder) : [];
  const found = names.find((name) => !harmless.includes(name));
  if (found === undefined) return;
  const advice = names.every((name) => harmless.includes(name) || name.endsWith(".access"))
    ? 'To use those certificates, set node-name to the name before ".access". Or move them away'
    : "Name an empty folder with --base-dir, or move away what is in this one";
  throw new OperatorError(
    "DATA_DIRECTORY_MISMATCH",
    `The folder "${folder}" is not empty (it has "${found}"), and a restore overwrites nothing`,
    { advice },
  );
}

function describePlan(
  { options }: CommandRun<RestoreOptions>,
  plan: Plan,
  { defaultReplication = { nodeCopies: 1, zoneCopies: 1 } }: StetConfiguration["node"],
): string {
  const warning = defaultReplication.nodeCopies === 1 ? ONE_COPY : "";
  const replication = `Replication: ${formatReplication(defaultReplication)}${warning}`;
  const present = currentTimeAndZone();
  const requestedTime =
    options.at && formatPointInTime(parsePointInTime(options.at, present), present.zone);
  return [
    `Restoring ${describeRestoredBackup(plan, present)}`,
    ...(requestedTime ? [`You asked for ${requestedTime}.`] : []),
    `Data: ${plan.folder}`,
    ...(options.replace ? [replication] : []),
    ...(plan.omitted.length === 0
      ? []
      : [`Settings that it leaves out: ${plan.omitted.join(", ")}`]),
  ].join("\n");
}

async function restore(
  run: CommandRun<RestoreOptions>,
  plan: Plan,
  {
    settings,
    node,
  }: { readonly settings: NodeConfigOverrides; readonly node: StetConfiguration["node"] },
): Promise<0 | 1> {
  const { folder } = plan;
  const { replace } = run.options;
  let isReady = false;
  // If the node of a restore drill never became ready, delete its data on exit. The data is
  // useless, and would make the next attempt fail.
  const made = existsSync(folder) ? join(folder, node.folderName) : folder;
  process.once("exit", () => {
    if (!isReady && !replace) rmSync(made, { recursive: true, force: true, maxRetries: 5 });
  });
  const exitCode = await runRestoredNode(run, folder, {
    ...settings,
    isDrill: !replace,
    defaults: replace ? {} : { "log-filter": "warn", "log-format": "compact" },
    onReady: (ready) => {
      isReady = true;
      run.report({ ...plan, ...ready.addresses, isPaused: ready.isPaused() }, () =>
        describeNext(run.options, ready),
      );
    },
  });
  if (!isReady) {
    const cause = exitCode === 0 ? "was interrupted" : "has failed: the lines above say why";
    const advice =
      replace && existsSync(join(folder, node.folderName))
        ? `Empty "${folder}" before you try again`
        : "";
    throw new OperatorError(exitCode === 0 ? "CANCELLED" : "REFUSED", `The restore ${cause}`, {
      advice,
    });
  }
  run.note(
    `The node has stopped, and its data stays in ${folder}. ` +
      (replace
        ? '"stet server" with the same configuration and folder starts it again.'
        : "Delete that folder to throw the restored cluster away."),
  );
  return exitCode;
}

function describeNext({ replace }: RestoreOptions, node: ReadyRestoredNode): string {
  const { addresses } = node;
  // The cluster can be paused even without --paused, if the source cluster is still running.
  const paused = node.isPaused();
  const admin = addresses.admin.replace(/\/$/, "");
  const query = "SELECT status, count(*) FROM sys_invocation GROUP BY status";
  const release = [
    `  Let it work    stet cluster resume --admin ${admin}`,
    "                 From then on it calls the deployments and systems of the source cluster.",
  ];
  return [
    `\nThe restored cluster is ready${paused ? ", and runs nothing" : ""}.\n`,
    `  Console        ${admin}/ui/`,
    `  SQL            stet sql --admin ${admin} "${query}"`,
    `  Calls          ${addresses.ingress}`,
    ...(replace ? REPLACING : []),
    ...(paused ? release : []),
    replace ? "  Stop it        Ctrl-C" : "  Throw it away  Ctrl-C, then delete its folder",
  ].join("\n");
}
