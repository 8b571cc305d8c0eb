import type { ScheduleReply } from "#core/api-types/schedules";
import { listSchedules } from "../../api/schedules.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, navigate } from "../../frame/router.ts";
import { counted, oneLine } from "../../model/format.ts";
import { EmptyState, PageHead } from "../../parts/page-head.tsx";
import { VirtualRows } from "../../parts/rows.tsx";
import { isNarrow } from "../../parts/screen.ts";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { Ago } from "../../parts/time.tsx";
import { NewSchedule } from "./new-schedule.tsx";
import { SchedulePanel } from "./schedule-panel.tsx";

const EVERY_MS = 5_000;
/**
 * The poll interval grows by this much per schedule, so that long lists are reloaded less often.
 */
const MS_FOR_EACH = 10;
const RESULTS_SHOWN = 10;

/** The schedules page: lists schedules with their next times and recent results. */
export function SchedulesPage() {
  const [, name] = currentView.value.path;
  return <ScheduleList name={name} />;
}

function everyMs({ length }: readonly ScheduleReply[]): number {
  return Math.max(EVERY_MS, length * MS_FOR_EACH);
}

function ScheduleList({ name }: { readonly name: string | undefined }) {
  const { state, refresh } = useResource("schedules", listSchedules, everyMs);
  const { value, problem } = state.value;
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="schedules" isPage />;
  // A narrow screen fits either the list or one schedule.
  const shown =
    name ?? (isNarrow.value ? undefined : (value.find(needsAttention) ?? value[0])?.name);
  const isListed = value.length > 0 && !(isNarrow.value && shown !== undefined);
  return (
    <>
      <PageHead {...describe(value)}>
        <a class="button" href={linkTo(["schedules", "new"])}>
          New schedule
        </a>
      </PageHead>
      <LoadStatus problem={problem} />
      {value.length === 0 && shown === undefined && (
        <EmptyState command="stet schedules create nightly --call Reports/build --cron '0 3 * * *'">
          A schedule calls a handler at the times of your choice:
        </EmptyState>
      )}
      <div class="split fills">
        {isListed && (
          <VirtualRows
            label="Schedules"
            class="schedules"
            rows={value}
            height={isNarrow.value ? 48 : 40}
            chosen={value.findIndex((each) => each.name === shown)}
            choose={(each) =>
              navigate(linkTo(["schedules", each.name]), { replace: !isNarrow.value })
            }
            row={(schedule) => <ScheduleRow {...schedule} />}
          />
        )}
        {shown !== undefined && (
          <aside class="sheet detail" aria-label="Schedule">
            {shown === "new" ? (
              <>
                <h2>New schedule</h2>
                <NewSchedule onCreate={refresh} />
              </>
            ) : (
              <SchedulePanel key={shown} name={shown} onChange={refresh} />
            )}
          </aside>
        )}
      </div>
    </>
  );
}

function describe(all: readonly ScheduleReply[]) {
  if (all.length === 0) return { strong: "No schedule yet", rest: ".", tone: "plain" } as const;
  const stopped = all.filter(({ state }) => state === "stopped");
  const failing = all.filter(isFailing);
  const paused = all.filter(({ state }) => state === "paused").length;
  const lead = counted(all.length, "schedule") + (paused > 0 ? `, ${paused} of them paused.` : ".");
  const who = ([first, ...others]: readonly ScheduleReply[]) =>
    others.length === 0 ? `“${oneLine(first?.name ?? "", 80)}”` : `${others.length + 1} schedules`;
  if (stopped.length > 0) {
    const rest = failing.length === 0 ? "." : `, and ${failing.length} more failed the last time.`;
    return {
      strong: `${who(stopped)} stopped after failures`,
      rest,
      tone: "failing",
      lead,
    } as const;
  }
  if (failing.length > 0) {
    return {
      strong: `${who(failing)} failed`,
      rest: " the last time.",
      tone: "failing",
      lead,
    } as const;
  }
  return { strong: "No schedule has stopped or failed", rest: ".", tone: "plain", lead } as const;
}

function needsAttention(schedule: ScheduleReply): boolean {
  return schedule.state === "stopped" || isFailing(schedule);
}

/** Maps the states and outcomes of schedules to the run states whose icons they use. */
export const SCHEDULE_STATE_ICONS: Readonly<Record<string, string>> = {
  active: "scheduled",
  stopped: "failing",
  finished: "succeeded",
  skipped: "cancelled",
  missed: "cancelled",
};

/** Whether the schedule is active and its last call failed. */
function isFailing({ state, failures_in_row: failures }: ScheduleReply): boolean {
  return state === "active" && failures > 0;
}

function ScheduleRow(schedule: ScheduleReply) {
  const { name, state, sentence, when, next, results } = schedule;
  const mark = isFailing(schedule) ? "failing" : (SCHEDULE_STATE_ICONS[state] ?? state);
  return (
    <>
      <span class="what">
        <StateIcon state={mark} />{" "}
        <a class="users" href={linkTo(["schedules", name])} tabIndex={-1}>
          <b>{oneLine(name, 80)}</b>
        </a>
      </span>
      <span class="says users soft">{oneLine(mark === "scheduled" ? when : sentence)}</span>
      <span class="last" title="Last results, the newest at the right">
        {results
          .slice(0, RESULTS_SHOWN)
          .toReversed()
          .map(({ outcome, due, cause }) => (
            <StateIcon key={`${due} ${cause}`} state={SCHEDULE_STATE_ICONS[outcome] ?? outcome} />
          ))}
      </span>
      <span class="took number">{next !== null && <Ago at={next} />}</span>
    </>
  );
}
