/** `stet causes`: lists why invocations fail or are stuck, like the first page of the console. */

import type { Command } from "commander";
import { escapeLine } from "#base/display-text";
import { urlPath } from "#base/url-path";
import type { InvocationSummary, KnownCauseNote, ProblemCause } from "#core/api-types/lists";
import type { FailingSchedule, StartPageOutlook } from "#core/api-types/overview";
import type { KnownFailureCauseList } from "#core/api-types/saved-views";
import {
  type CommandRun,
  commandGroup,
  mutatingCommand,
  watchableCommand,
  withAction,
} from "../command.ts";
import { notFound } from "../operator/operator-error.ts";
import { queryWhenIndexed } from "./invocations/list-page.ts";
import { appendScopeToName } from "./scope-option.ts";

/**
 * A row of `stet causes list`: a group of invocations with the same problem, or a failing schedule.
 */
interface CauseRow {
  readonly fingerprint: string;
  readonly state: string;
  readonly count: number;
  readonly target: string;
  readonly trend: string;
  readonly since: string;
  readonly why: string;
  readonly known?: KnownCauseNote | undefined;
}

const CHANGES_SHOWN = 5;

export function causesCommands(): Command {
  return commandGroup("causes", "what is wrong or stuck, grouped by cause", [
    listCommand(),
    markCommand(),
    unmarkCommand(),
  ]);
}

function listCommand(): Command {
  const description = "list the causes with their trend, and the latest changes";
  return withAction(watchableCommand("list", description).alias("ls"), async (run) => {
    const { summary, outlook, lines } = await readCauses(run);
    const { sentence, causes, indexing } = summary;
    const { failing_schedules, stalls = [], changes } = outlook;
    const rows = lines.map(({ fingerprint, state, count, target, trend, since, why, known }) => [
      fingerprint,
      state,
      count,
      target,
      trend,
      run.times.at(since),
      known === undefined ? why : `(known: ${known.note}) ${why}`,
    ]);
    const changed = changes.slice(0, CHANGES_SHOWN).map(({ at, text }) => [run.times.at(at), text]);
    run.report({ sentence, indexing, causes, stalls, failing_schedules, changes }, () =>
      [
        escapeLine(sentence),
        rows.length === 0
          ? "No cause needs attention."
          : run.table(["CAUSE", "STATE", "COUNT", "TARGET", "TREND", "SINCE", "WHY"], rows),
        ...(changed.length === 0 ? [] : [run.table(["WHEN", "CHANGE"], changed)]),
      ].join("\n\n"),
    );
  });
}

function markCommand(): Command {
  const command = mutatingCommand("mark", "mark a cause as known, with a note for everyone")
    .argument("<cause>", "as `stet causes list` shows it, or its beginning")
    .argument("<note>", "what the others should know")
    .option("--for <duration>", "how long the mark stays", "30d");
  return withAction<{ readonly for: string }>(command, async (run) => {
    const { fingerprint, target } = await requireCause(run);
    const body = { note: run.parameters[1], for: run.options.for };
    if (run.options.dryRun === true) {
      run.report({ fingerprint, ...body, dry_run: true }, `Would mark ${fingerprint} of ${target}`);
      return;
    }
    const mark = await run.client.call(pathOf(fingerprint), { method: "PUT", body });
    run.report(mark, `Marked ${fingerprint} of ${target} as known for ${body.for}`);
  });
}

function unmarkCommand(): Command {
  const command = mutatingCommand("unmark", "remove the mark of a known cause").argument(
    "<cause>",
    "as `stet causes list` shows it, or its beginning",
  );
  return withAction(command, async (run) => {
    // Search the causes that are marked as known, not the current causes: a mark remains after its
    // failures have disappeared.
    const { known_causes } = await run.client.call<KnownFailureCauseList>("/stet/known-causes");
    const { fingerprint } = pick(known_causes, run, "known cause");
    if (run.options.dryRun === true) {
      run.report({ fingerprint, dry_run: true }, `Would remove the mark of ${fingerprint}`);
      return;
    }
    await run.client.call(pathOf(fingerprint), { method: "DELETE" });
    run.report({ fingerprint }, `Removed the mark of ${fingerprint}`);
  });
}

async function readCauses(run: CommandRun) {
  const [summary, outlook] = await Promise.all([
    queryWhenIndexed<InvocationSummary>(run, "/stet/summary"),
    run.client.call<StartPageOutlook>("/stet/outlook"),
  ]);
  const causes = [...(outlook.stalls ?? []), ...summary.causes];
  const lines = [...causes.map(lineOf), ...outlook.failing_schedules.map(scheduleLineOf)];
  return { summary, outlook, lines };
}

function lineOf(cause: ProblemCause): CauseRow {
  const { service, key, handler, step, message, held_by } = cause;
  const why =
    held_by === null || cause.stalled ? [step, message] : [`behind ${handler} ${held_by}`];
  const target = appendScopeToName(`${service}/${key ?? handler}`, cause.scope);
  const state = cause.stalled ? "stalled" : cause.state;
  return { ...cause, state, target, why: why.filter(Boolean).join(": ") };
}

function scheduleLineOf(schedule: FailingSchedule): CauseRow {
  const { name, is_stopped, failures_in_row: count, reason } = schedule;
  const state = is_stopped ? "stopped" : "failing";
  return { ...schedule, state, count, target: `schedule ${name}`, trend: "", why: reason ?? "" };
}

async function requireCause(run: CommandRun): Promise<CauseRow> {
  return pick((await readCauses(run)).lines, run, "cause");
}

function pick<T extends { readonly fingerprint: string }>(
  all: readonly T[],
  run: CommandRun,
  noun: string,
) {
  const [given = ""] = run.parameters;
  const [found, ...others] = all.filter(({ fingerprint }) => fingerprint.startsWith(given));
  if (found !== undefined && given !== "" && others.length === 0) return found;
  const problem = others.length === 0 ? `No ${noun} begins` : `Several ${noun}s begin`;
  throw notFound(`${problem} with "${given}"`, "`stet causes list` shows them in its first column");
}

function pathOf(fingerprint: string): string {
  return urlPath`/stet/known-causes/${fingerprint}`;
}
