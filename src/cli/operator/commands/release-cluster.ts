import type { Command } from "commander";
import { formatDuration } from "#base/duration";
import { plural } from "#base/plural";
import type { RestoreLossReport } from "#core/api-types/operators";
import type { ClusterResumeReply } from "#core/api-types/server";
import { describeClusterPause } from "#core/cluster-status/index";
import { describeRestoredBackup } from "../../backup/describe-backups.ts";
import { currentTimeAndZone } from "../../backup/point-in-time.ts";
import { type CommandRun, operatorCommand, withAction, withYesFlagInHelp } from "../../command.ts";
import type { OperatorError } from "../operator-error.ts";

/** Maximum number of invocation ids in the output. `stet invocations list` shows all of them. */
const NAMED_MAX = 3;
/** Interval for polling the cluster's search for calls that a restore has lost. */
const PAUSE_MS = 500;

const EXPLANATION = `
With names, only these services start: they take calls, and run their invocations, timers, schedules
and subscriptions. Their calls to other services wait until those are resumed. This cannot be
undone. Without names, the pause ends for everything, also for events, the change feed and automatic
backups:

  stet cluster resume Inventory Cart
  stet cluster resume

Snapshots of partitions are of different moments. A call that counts as delivered in one of them
and has not arrived in another is lost: its caller would wait forever. List these callers before or
after you resume, and cancel them; "stet invocations rerun" then runs one of them again:

  stet invocations list waits:lost
  stet invocations cancel waits:lost`;

export function resumeClusterCommand(): Command {
  const command = withYesFlagInHelp(
    operatorCommand(
      "release",
      "resume a cluster that is paused after a restore or import: its invocations continue",
    ),
  )
    .alias("resume")
    .argument("[services...]", "resume only these services")
    .option("--dry-run", "only show which services are held, and what the restore has lost")
    .addHelpText("after", EXPLANATION);
  return withAction<{ readonly dryRun?: true }>(command, async (run) => {
    const reply = run.options.dryRun === true ? await findHeld(run) : await release(run);
    const restored = await findLost(run);
    run.report({ ...reply, ...restored }, () =>
      [
        ...(reply === undefined ? [] : outcomeOf(reply)),
        ...(reply?.pause === undefined ? [] : describeClusterPause(reply.pause)),
        ...linesOf(restored),
      ].join("\n"),
    );
  });
}

async function release(run: CommandRun): Promise<ClusterResumeReply> {
  const { parameters: services, cluster } = run;
  const who = services.length === 0 ? "the restored cluster" : services.join(", ");
  await run.confirmHere(
    `Let ${who} work: invocations, timers and messages continue, and call handlers. ` +
      '"--dry-run" shows first what the restore has lost.',
  );
  if (services.length === 0) return cluster.call<ClusterResumeReply>("cluster.release");
  return cluster.call<ClusterResumeReply>("cluster.releaseServices", { services });
}

/**
 * Fetches which services are still paused. Returns undefined if the server's version cannot report
 * that.
 */
function findHeld({ cluster }: CommandRun): Promise<ClusterResumeReply | undefined> {
  return cluster.call<ClusterResumeReply>("cluster.held").catch((error: OperatorError) => {
    if (error.code !== "NOT_SUPPORTED") throw error;
    return undefined;
  });
}

/**
 * Waits until the cluster has finished its search for calls that a restore has lost. If the search
 * fails, this only warns and returns undefined, so that the command still succeeds.
 */
async function findLost(run: CommandRun): Promise<RestoreLossReport | undefined> {
  const { cluster, terminal, environment } = run;
  try {
    for (;;) {
      const reply = await cluster.call<RestoreLossReport>("cluster.restored");
      const { part } = reply.lostWaits;
      const percent = Math.floor(part * 100);
      terminal.status(part < 1 ? `Looking for calls that were lost: ${percent} %` : "");
      if (part >= 1) return reply;
      await environment.pause(PAUSE_MS);
    }
  } catch (error) {
    terminal.status("");
    terminal.note(`Could not look for calls that were lost: ${(error as Error).message}`);
    return undefined;
  }
}

function outcomeOf({ wasPaused, pause }: ClusterResumeReply): readonly string[] {
  // A reply without `wasPaused` comes from a dry run.
  if (wasPaused === undefined) return pause ? [] : ["The cluster is not paused: nothing to do."];
  if (pause !== undefined) return ["The resumed services work now; the cluster stays paused."];
  return [wasPaused ? "The cluster works now." : "The cluster was not paused: nothing to do."];
}

function linesOf(restored: RestoreLossReport | undefined): readonly string[] {
  if (restored === undefined) return [];
  const { backup, snapshots, lostWaits } = restored;
  const lines = backup
    ? [`It was restored from ${describeRestoredBackup(backup, currentTimeAndZone())}.`]
    : [];
  if (snapshots !== undefined) {
    const { oldest, newest, passedOver } = snapshots;
    const apartMs = Date.parse(newest.createdAt) - Date.parse(oldest.createdAt);
    const apart = formatDuration(Math.ceil(apartMs / 1_000) * 1_000);
    lines.push(
      `Its snapshots are ${apart} apart: from ${oldest.createdAt} (partition ` +
        `${oldest.partitionId}) to ${newest.createdAt} (partition ${newest.partitionId}).`,
      ...passedOver.map((reason) => `A newer snapshot could not be used: ${reason}`),
    );
  }
  const { count, invocations } = lostWaits;
  if (count > 0) {
    lines.push(
      `${count} ${plural(count, "invocation waits", "invocations wait")} for a result that will ` +
        `never come, such as ${invocations.slice(0, NAMED_MAX).join(", ")}.`,
      'List them with "stet invocations list waits:lost", and end them with ' +
        '"stet invocations cancel waits:lost".',
    );
  } else if (snapshots !== undefined) lines.push("No invocation waits for a call that was lost.");
  return [...lines, ...(restored.notes ?? [])];
}
