import type { Command } from "commander";
import type { ReleaseReply, ReleaseStats } from "#core/api-types/releases";
import { listNames } from "#core/cluster-status/index";
import { type CommandRun, watchableCommand, withAction } from "../../command.ts";
import { chooseRunningOrEndedRelease, DEPLOYMENT_ARGUMENT, readReleases } from "./read-releases.ts";
import {
  describeReleaseChange,
  summarizeRelease,
  warnOfUnresponsiveNodes,
} from "./release-words.ts";

const LISTED_SERVICES_MAX = 3;

export function listReleasesCommand(): Command {
  const command = watchableCommand(
    "list",
    "list the running releases, and the last that have ended",
  );
  return withAction(command.alias("ls"), async (run) => {
    const releases = await readReleases(run);
    run.report({ releases }, () =>
      run.table(
        ["DEPLOYMENT", "ADDRESS", "STATE", "SINCE", "SERVICES", "WAITS FOR"],
        releases.map((each) => [
          each.deployment_id,
          each.address,
          summarizeRelease(each),
          run.times.at(each.history.at(-1)?.at),
          listNames(each.services, LISTED_SERVICES_MAX),
          each.waits_for,
        ]),
      ),
    );
    const unheard = releases.find((each) => each.silent_nodes !== undefined);
    if (unheard !== undefined) warnOfUnresponsiveNodes(run, unheard);
    if (releases.length === 0)
      run.note("There are none: `stet deployments register <address> --steps` starts one");
  });
}

export function describeReleaseCommand(): Command {
  const command = watchableCommand("describe", "show a release, and how its two sides compare")
    .alias("get")
    .argument(...DEPLOYMENT_ARGUMENT);
  return withAction(command, async (run) => {
    const release = await chooseRunningOrEndedRelease(run);
    run.report(release, () => renderRelease(run, release));
    warnOfUnresponsiveNodes(run, release);
  });
}

export function renderRelease(run: CommandRun, release: ReleaseReply): string {
  const { steps, history, notes } = release;
  const each = `each for ${release.step_time} and ${release.min_calls} successful calls`;
  const fields = Object.entries({
    deployment: `${release.deployment_id}, ${release.address}`,
    state: summarizeRelease(release),
    "waits for": release.waits_for,
    services: release.services.join(", "),
    "old deployments": release.old_deployment_ids.join(", "),
    steps: steps.length === 0 ? "none: an operator decides" : `${steps.join("%, ")}%; ${each}`,
    "automatic rollback": release.auto_rollback,
    "max slowdown": `${release.max_slowdown} times`,
  }).filter(([, value]) => value !== undefined);
  const changes = history.map((change) => [run.times.at(change.at), describeReleaseChange(change)]);
  return [
    run.table(["FIELD", "VALUE"], fields),
    renderReleaseStats(run, release),
    run.table(["WHEN", "CHANGE"], changes),
    notes.join("\n"),
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}

/**
 * Returns a table of a gradual release's statistics at its current traffic share. For a finished
 * release, it has the statistics that Stet based its decision on.
 */
export function renderReleaseStats(run: CommandRun, { figures, history }: ReleaseReply): string {
  const all: readonly ReleaseStats[] = figures ?? [history.at(-1)?.figures ?? []].flat();
  if (all.length === 0) return "";
  const rows = all.flatMap((each) =>
    (["new", "old"] as const).map((side) => {
      const { calls, failed, terminal, succeeded, typical_ms: typicalMs } = each[side];
      const withRate = (count: number) =>
        count === 0 ? "0" : `${count} (${((100 * count) / calls).toFixed(1)}%)`;
      const name = each.handler ?? "all";
      const rates = [withRate(failed), withRate(terminal)];
      return [name, side, calls, ...rates, typicalMs ?? undefined, calls - succeeded - terminal];
    }),
  );
  const headers = ["HANDLER", "SIDE", "CALLS", "FAILED AN ATTEMPT", "ENDED WITH ERROR"];
  return run.table([...headers, "TYPICAL MS", "NOT ENDED"], rows);
}
