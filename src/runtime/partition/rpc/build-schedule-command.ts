import type { ScheduleStatus } from "#core/model/index";
import { scheduleIdOf, unusedTriggerTime } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import { dueTimeRangeBetween, nextDueOf, planBackfill } from "#core/schedules/index";
import type { ScheduleChange, ScheduleRefusal } from "#core/state-machine/index";
import { resolveScheduleCallee } from "#runtime/calls/scheduled-call";
import type { PartitionRequest } from "../client.ts";
import type { BuiltCommand, CommandBuildContext } from "./build-command.ts";

type RequestOf<Kind> = Extract<PartitionRequest, { readonly kind: Kind }>;

/** Builds the command that creates or replaces a schedule, starting with its next due time. */
export function buildPutSchedule(
  { definition, expected, afterMs }: RequestOf<"put-schedule">,
  { clock, format, schema, encryption }: CommandBuildContext,
): BuiltCommand {
  // Refuse until the cluster upgrade is finished, since nodes of the previous version cannot read
  // this command.
  if (!formatAllows(format, "schedules")) return refuse("upgrade-unfinished");
  const scheduleId = scheduleIdOf(definition.name);
  const next = nextDueOf(definition, afterMs ?? clock.nowMs());
  const put = { kind: "put-schedule", scheduleId, definition, next, expected } as const;
  if (!formatAllows(format, "strict-schedules")) return (origin) => ({ ...put, ...origin });
  const callee = resolveScheduleCallee({ schema, encryption, format }, definition, undefined);
  return (origin) => ({ ...put, isStrict: true, callee, ...origin });
}

/**
 * Builds the command for an operator's change to a schedule, resolved against registry and
 * calendar.
 */
export function buildScheduleChange(
  { kind, scheduleId, change }: RequestOf<"change-schedule">,
  context: CommandBuildContext,
  status: ScheduleStatus | undefined,
): BuiltCommand {
  if (status === undefined) return { reply: { kind: "not-found" } };
  const { clock, format } = context;
  const { definition } = status;
  const isStrict = formatAllows(format, "strict-schedules") ? true : undefined;
  const built = (resolved: ScheduleChange): BuiltCommand => {
    return (origin) => ({ kind, scheduleId, change: resolved, isStrict, ...origin });
  };
  switch (change.kind) {
    case "resume":
      return built({
        ...planResume(status, clock.nowMs()),
        callee: isStrict && resolveScheduleCallee(context, definition, undefined),
      });
    case "trigger":
      return built({
        kind: "trigger",
        callee: resolveScheduleCallee(context, definition, takeTriggerTime(context, status)),
        revision: formatAllows(format, "read-firings") ? status.revision : undefined,
      });
    case "backfill": {
      const backfill = planBackfill(status, change, clock.nowMs(), isStrict);
      return backfill === undefined ? refuse("nothing-due") : built({ kind: "backfill", backfill });
    }
    default:
      return built(change);
  }
}

/**
 * Picks a unique timestamp for a manual trigger of a schedule. The leader also remembers the last
 * one that it picked, since the schedule's row does not show triggers that are not applied yet.
 */
function takeTriggerTime({ clock, triggers }: CommandBuildContext, status: ScheduleStatus): number {
  triggers.lastMs = unusedTriggerTime(status, Math.max(clock.nowMs(), triggers.lastMs + 1));
  return triggers.lastMs;
}

function planResume({ definition, pause, next: left }: ScheduleStatus, nowMs: number) {
  // Count missed due times from the pending one on, even if it precedes the pause: the schedule may
  // have been paused while jitter was delaying that call.
  const fromMs = Math.min(pause?.atMs ?? nowMs, (left?.dueMs ?? nowMs) - 1);
  const missed = pause && dueTimeRangeBetween(definition, fromMs, nowMs);
  return { kind: "resume", next: nextDueOf(definition, nowMs), missed } as const;
}

function refuse(reason: ScheduleRefusal): BuiltCommand {
  return { reply: { kind: "schedule-refused", reason } };
}
