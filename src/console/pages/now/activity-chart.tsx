import type { CountSeries, InvocationSummary } from "#core/api-types/lists";
import type { StartPageOutlook } from "#core/api-types/overview";
import { currentView, linkTo, updateUrlQuery } from "../../frame/router.ts";
import { counted, formatCount, formatShare, oneLine } from "../../model/format.ts";
import { sum } from "../../model/issues.ts";
import { StateIcon } from "../../parts/state-icon.tsx";
import { formatMinute } from "../../parts/time.tsx";

interface ActivityChartProps {
  readonly summary: InvocationSummary;
  readonly outlook: StartPageOutlook | undefined;
}

/** The states of runs in progress, in display order from top to bottom. */
const IN_PROGRESS = ["failing", "paused", "running", "waiting", "queued"] as const;
/** The minimum top of the chart's scale, so that a single call does not fill the chart. */
const TOP_MIN = 4;

export const runsLink = (words: string): string => linkTo(["invocations"], { show: words });

/**
 * Whether the page shows the last day instead of the last hour: by the user's choice, or because
 * runs have ended in the last day but none in the last hour.
 */
export function isLastDayRangeShown({ ended }: InvocationSummary): boolean {
  const chosen = currentView.value.query.get("past");
  const isIdle = sum(ended.last_hour.counts) === 0 && sum(ended.last_day.counts) > 0;
  return chosen === null ? isIdle : chosen === "day";
}

/** Charts completed runs, runs in progress and upcoming work along one time axis. */
export function ActivityChart({ summary, outlook }: ActivityChartProps) {
  return (
    <div class="sheet river">
      <Past summary={summary} />
      <Present summary={summary} />
      <Future summary={summary} outlook={outlook} />
    </div>
  );
}

function timeAt({ from, step_ms }: CountSeries, index: number): string {
  return new Date(Date.parse(from) + index * step_ms).toISOString();
}

function Ticks({ of, parts }: { readonly of: CountSeries; readonly parts: number }) {
  return (
    <p class="ticks">
      {Array.from({ length: parts }, (_, part) => (
        <span key={part}>{formatMinute(timeAt(of, (part * of.counts.length) / parts), false)}</span>
      ))}
    </p>
  );
}

function Part({ state, share }: { readonly state: string; readonly share: number }) {
  return share > 0 ? <i data-state={state} style={{ height: `${share * 100}%` }} /> : null;
}

function Past({ summary }: Pick<ActivityChartProps, "summary">) {
  const isDay = isLastDayRangeShown(summary);
  const ended = summary.ended[isDay ? "last_day" : "last_hour"];
  const top = Math.max(TOP_MIN, ...ended.counts);
  const [all, failed] = [sum(ended.counts), sum(ended.failed)];
  const since = `ended-since:${ended.from}`;
  return (
    <section aria-label="Completed">
      <div class="bars" aria-hidden="true">
        {ended.counts.map((count, index) => {
          const [from, bad = 0] = [timeAt(ended, index), ended.failed[index]];
          const said = `${formatCount(count)} completed, ${formatCount(bad)} failed`;
          return (
            <a
              key={from}
              tabIndex={-1}
              href={runsLink(`ended-since:${from} ended-until:${timeAt(ended, index + 1)}`)}
              title={`${formatMinute(from)}: ${said}`}
            >
              <Part state="failed" share={bad / top} />
              <Part state="succeeded" share={(count - bad) / top} />
            </a>
          );
        })}
      </div>
      <Ticks of={ended} parts={3} />
      <p>
        <a href={runsLink(since)}>
          <b>{formatCount(all)}</b> completed
        </a>
        {failed > 0 && (
          <a href={runsLink(`-succeeded ${since}`)}>
            , <b class="tone-failed">{formatCount(failed)}</b> failed or cancelled (
            {formatShare(failed / all)})
          </a>
        )}{" "}
        in the last{" "}
        <button
          type="button"
          class="plain"
          title={`Show the last ${isDay ? "hour" : "24 hours"}`}
          onClick={() => updateUrlQuery({ past: isDay ? "hour" : "day" })}
        >
          {isDay ? "24 hours" : "hour"}
        </button>
      </p>
    </section>
  );
}

function Present({ summary: { counts } }: Pick<ActivityChartProps, "summary">) {
  const all = IN_PROGRESS.map((state) => counts[state] ?? 0);
  const top = Math.max(TOP_MIN, ...all);
  return (
    <section aria-label="In progress">
      <div class="stack-up">
        {IN_PROGRESS.map(
          (state) =>
            (counts[state] ?? 0) > 0 && (
              <a
                key={state}
                href={runsLink(state)}
                data-state={state}
                style={{ flexGrow: (counts[state] ?? 0) / top }}
              >
                <i>
                  <StateIcon state={state} label="" />
                </i>
                <span>
                  <b>{formatCount(counts[state] ?? 0)}</b> {state}
                </span>
              </a>
            ),
        )}
      </div>
      <p class="ticks">
        <b>now</b>
      </p>
      <a href={runsLink(IN_PROGRESS.join())}>
        <b>{formatCount(sum(all))}</b> in progress
      </a>
    </section>
  );
}

function Future({ summary: { due }, outlook }: ActivityChartProps) {
  const { starts, retries, most } = due;
  // Align a series of upcoming work (`outlook`) with the summary's series, since the two may start
  // at different minutes.
  const aligned = (other: CountSeries | undefined) => {
    const shift = other ? (Date.parse(starts.from) - Date.parse(other.from)) / other.step_ms : 0;
    return starts.counts.map((_, index) => other?.counts[index + shift] ?? 0);
  };
  const kinds = [
    ["failing", retries.counts, "retry", "retries", runsLink("failing")],
    [
      "running",
      aligned(outlook?.scheduled_calls),
      "scheduled call",
      undefined,
      linkTo(["schedules"]),
    ],
    ["waiting", aligned(outlook?.timers), "timer", undefined, runsLink("waits:timer")],
    ["scheduled", starts.counts, "delayed call", undefined, runsLink("scheduled")],
  ] as const;
  const totals = starts.counts.map((_, at) => sum(kinds.map(([, counts]) => counts[at] ?? 0)));
  const top = Math.max(TOP_MIN, ...totals);
  const [next] = outlook?.next_schedules ?? [];
  return (
    <section aria-label="Due next">
      <p class="coming users">
        {most !== null && (
          <a href={runsLink("scheduled")}>
            {formatMinute(most.at)} <b>{oneLine(`${most.service} / ${most.handler}`, 60)}</b> ×{" "}
            {formatCount(most.count)}
          </a>
        )}
        {next !== undefined && (
          <a href={linkTo(["schedules", next.name])}>
            {formatMinute(next.at)} <b>{oneLine(next.name, 60)}</b>
          </a>
        )}
      </p>
      <div class="bars due" aria-hidden="true">
        {totals.map((total, index) => (
          <span key={index} title={`${formatMinute(timeAt(starts, index))}: ${total} due`}>
            {kinds.map(([state, counts]) => (
              <Part key={state} state={state} share={(counts[index] ?? 0) / top} />
            ))}
          </span>
        ))}
      </div>
      <Ticks of={starts} parts={2} />
      <p>
        {sum(totals) === 0 ? "Nothing is due in 30 minutes" : "Next 30 minutes: "}
        {outlook?.is_whole === false && sum(totals) > 0 && "at least "}
        {kinds
          .filter(([, counts]) => sum(counts) > 0)
          .map(([state, counts, one, many, href], index) => (
            <a key={state} href={href}>
              {index > 0 && ", "}
              <b>{counted(sum(counts), one, many)}</b>
            </a>
          ))}
      </p>
    </section>
  );
}
